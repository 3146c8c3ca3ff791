package com.example.shop;

import io.temporal.workflow.SignalMethod;
import io.temporal.workflow.WorkflowInterface;
import io.temporal.workflow.WorkflowMethod;

/** An order that somebody must approve. */
@WorkflowInterface
public interface ApprovedOrder {
  @WorkflowMethod(name = "Order")
  void place(Cart cart);

  @SignalMethod
  void approve();
}
