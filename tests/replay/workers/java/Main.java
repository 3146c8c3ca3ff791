package shop;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.temporal.activity.Activity;
import io.temporal.activity.DynamicActivity;
import io.temporal.client.WorkflowClient;
import io.temporal.client.WorkflowClientOptions;
import io.temporal.common.converter.CodecDataConverter;
import io.temporal.common.converter.DefaultDataConverter;
import io.temporal.common.converter.EncodedValues;
import io.temporal.serviceclient.WorkflowServiceStubs;
import io.temporal.serviceclient.WorkflowServiceStubsOptions;
import io.temporal.worker.NonDeterministicException;
import io.temporal.worker.WorkerFactory;
import io.temporal.worker.WorkerOptions;
import io.temporal.worker.WorkflowImplementationOptions;
import java.io.IOException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;
import java.util.List;
import javax.tools.ToolProvider;

/** A worker of the Java SDK that interprets the programs of ../../changes.py. ../../deploys.py lists its variables. */
public final class Main {
  private static final String TYPE = """
      @WorkflowInterface public interface %1$s { @WorkflowMethod void run(); }
      public static class %1$sImpl extends Program implements %1$s { public void run() { begin(); } }
      """;

  static JsonNode programs;

  public static void main(String[] arguments) throws Exception {
    Path file = Path.of(System.getenv("PROGRAMS")).toAbsolutePath();
    programs = new ObjectMapper().readTree(file.toFile());
    Class<?>[] types = compileTypes(Files.createTempDirectory(file.getParent(), "types"));
    var implementation = WorkflowImplementationOptions.newBuilder();
    if (System.getenv("FAIL_ON_NONDETERMINISM") != null) {
      implementation.setFailWorkflowExceptionTypes(NonDeterministicException.class);
    }
    // With the default, a busy machine looks like a deadlock.
    var options = WorkerOptions.newBuilder().setDefaultDeadlockDetectionTimeout(60_000).build();
    var factory = WorkerFactory.newInstance(connect());
    var worker = factory.newWorker(System.getenv("TASK_QUEUE"), options);
    worker.registerWorkflowImplementationTypes(implementation.build(), types);
    worker.registerActivitiesImplementations((DynamicActivity) Main::act);
    factory.start();
  }

  /** Each type needs its own interface. A dynamic workflow would also take the types that the worker must lack. */
  private static Class<?>[] compileTypes(Path folder) throws IOException, ClassNotFoundException {
    var source = new StringBuilder("package shop; import io.temporal.workflow.*; public class Types {\n");
    programs.fieldNames().forEachRemaining(name -> source.append(TYPE.formatted(name)));
    Path file = Files.writeString(folder.resolve("Types.java"), source.append("}"));
    if (ToolProvider.getSystemJavaCompiler().run(null, null, null, "-proc:none", "-d", folder.toString(), file.toString()) != 0) {
      throw new IllegalArgumentException("each workflow type must be an identifier of Java");
    }
    Class<?> types = new URLClassLoader(new URL[] {folder.toUri().toURL()}).loadClass("shop.Types");
    return Arrays.stream(types.getClasses()).filter(type -> !type.isInterface()).toArray(Class<?>[]::new);
  }

  private static WorkflowClient connect() {
    var options = WorkflowClientOptions.newBuilder().setNamespace(System.getenv("TEMPORAL_NAMESPACE"));
    String codec = System.getenv("CODEC");
    if (codec != null) {
      var plain = DefaultDataConverter.newDefaultInstance();
      options.setDataConverter(new CodecDataConverter(plain, List.of(new Codec()), codec.equals("failures")));
    }
    var target = WorkflowServiceStubsOptions.newBuilder().setTarget(System.getenv("TEMPORAL_ADDRESS")).build();
    return WorkflowClient.newInstance(WorkflowServiceStubs.newServiceStubs(target), options.build());
  }

  private static String act(EncodedValues arguments) {
    String name = Activity.getExecutionContext().getInfo().getActivityType();
    try {
      Files.writeString(Path.of(System.getenv("EFFECTS")), name + "\n", StandardOpenOption.CREATE, StandardOpenOption.APPEND);
    } catch (IOException error) {
      throw Activity.wrap(error);
    }
    if (name.startsWith("hold")) {
      throw new IllegalStateException("not yet");
    }
    return "x".repeat(arguments.get(0, Integer.class));
  }
}
