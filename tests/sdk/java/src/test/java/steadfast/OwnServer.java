package steadfast;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static steadfast.Checks.until;

import io.temporal.serviceclient.WorkflowServiceStubs;
import io.temporal.serviceclient.WorkflowServiceStubsOptions;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;

/** A server that a test starts itself, with its files in a folder. Closing it kills it. */
final class OwnServer implements AutoCloseable {
  /** The settings with which the server tells workers of canceled activities. */
  static final String WORKER_COMMANDS = " --dynamic-config-value frontend.workerCommandsEnabled=true"
      + " --dynamic-config-value system.enableCancelActivityWorkerCommand=true";

  private final List<DatagramSocket> claims = new ArrayList<>();
  private final List<WorkflowServiceStubs> connections = new CopyOnWriteArrayList<>();
  private final int port = freePort();
  private final Path log;
  private final ProcessBuilder command;
  private Process process;

  private OwnServer(Path folder, String arguments) {
    log = folder.resolve("server.log");
    command = Programs.command(folder, Programs.STEADFAST, arguments.formatted(port, freePort()));
    command.redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()));
    start();
  }

  static OwnServer dev(Path folder, String flags) {
    return new OwnServer(folder, "dev --headless --port %d --http-port %d " + flags);
  }

  static OwnServer forTests(Path folder) {
    return new OwnServer(folder, "test-server %d");
  }

  String address() {
    return "127.0.0.1:" + port;
  }

  /** The default namespace, on a new connection. */
  Namespace connect(Consumer<WorkflowServiceStubsOptions.Builder> settings) {
    WorkflowServiceStubs service = Namespace.connect(address(), settings);
    connections.add(service);
    return new Namespace(service, "default");
  }

  void start() {
    try {
      process = command.start();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    Runtime.getRuntime().addShutdownHook(new Thread(process::destroyForcibly));
    until("the server listens", this::listens);
  }

  /** Sends SIGKILL. */
  void kill() {
    process.destroyForcibly().onExit().join();
  }

  @Override
  public void close() {
    connections.forEach(WorkflowServiceStubs::shutdownNow);
    kill();
    claims.forEach(DatagramSocket::close);
    assertFalse(log().contains("panicked"), this::log);
  }

  private boolean listens() {
    if (!process.isAlive()) {
      throw new IllegalStateException("the server has ended: " + log());
    }
    try (Socket socket = new Socket("127.0.0.1", port)) {
      return socket.isConnected();
    } catch (IOException e) {
      return false;
    }
  }

  private String log() {
    try {
      return Files.readString(log);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** As in tests/shared/own_server.py: the UDP port with the same number stays open as a claim, also during a restart. */
  private int freePort() {
    InetAddress loopback = InetAddress.getLoopbackAddress();
    for (int candidate : new Random().ints(100, 3334, 5333).map(third -> 3 * third).toArray()) {
      try (ServerSocket probe = new ServerSocket(candidate, 1, loopback)) {
        claims.add(new DatagramSocket(candidate, loopback));
        return probe.getLocalPort();
      } catch (IOException inUse) {
        continue;
      }
    }
    throw new IllegalStateException("no port is free");
  }
}
