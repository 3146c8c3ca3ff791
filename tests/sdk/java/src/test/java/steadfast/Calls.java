package steadfast;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.ForwardingClientCall.SimpleForwardingClientCall;
import io.grpc.ForwardingClientCallListener.SimpleForwardingClientCallListener;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.temporal.api.workflowservice.v1.RespondWorkflowTaskCompletedResponse;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;

/** Watches the calls of a connection. */
final class Calls implements ClientInterceptor {
  /** The methods that the server has answered with OK. */
  final Set<String> answered = ConcurrentHashMap.newKeySet();

  /** The methods that the server has refused with PERMISSION_DENIED. */
  final Set<String> refused = ConcurrentHashMap.newKeySet();

  final AtomicInteger eagerActivities = new AtomicInteger();

  @Override
  public <Q, R> ClientCall<Q, R> interceptCall(MethodDescriptor<Q, R> method, CallOptions options, Channel next) {
    return new SimpleForwardingClientCall<>(next.newCall(method, options)) {
      @Override
      public void start(Listener<R> listener, Metadata headers) {
        super.start(watch(method.getBareMethodName(), listener), headers);
      }
    };
  }

  private <R> ClientCall.Listener<R> watch(String method, ClientCall.Listener<R> listener) {
    return new SimpleForwardingClientCallListener<>(listener) {
      @Override
      public void onMessage(R message) {
        if (message instanceof RespondWorkflowTaskCompletedResponse response) {
          eagerActivities.addAndGet(response.getActivityTasksCount());
        }
        super.onMessage(message);
      }

      @Override
      public void onClose(Status status, Metadata trailers) {
        if (status.isOk()) {
          answered.add(method);
        } else if (status.getCode() == Status.Code.PERMISSION_DENIED) {
          refused.add(method);
        }
        super.onClose(status, trailers);
      }
    };
  }
}
