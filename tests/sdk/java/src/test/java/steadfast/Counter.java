package steadfast;

import io.temporal.workflow.QueryMethod;
import io.temporal.workflow.SignalMethod;
import io.temporal.workflow.UpdateMethod;
import io.temporal.workflow.UpdateValidatorMethod;
import io.temporal.workflow.Workflow;
import io.temporal.workflow.WorkflowInterface;
import io.temporal.workflow.WorkflowMethod;

/** A workflow with each kind of message. */
@WorkflowInterface
public interface Counter {
  @WorkflowMethod
  int count();

  @SignalMethod
  void finish();

  @UpdateMethod
  int add(int amount);

  @UpdateValidatorMethod(updateName = "add")
  void validate(int amount);

  @QueryMethod
  String state();

  class Impl implements Counter {
    private int total;
    private boolean finished;

    @Override
    public int count() {
      Workflow.await(() -> finished);
      return total;
    }

    @Override
    public void finish() {
      finished = true;
    }

    @Override
    public int add(int amount) {
      total += amount;
      return total;
    }

    @Override
    public void validate(int amount) {
      if (amount < 0) {
        throw new IllegalArgumentException("the amount is negative");
      }
    }

    @Override
    public String state() {
      return "total " + total;
    }
  }
}
