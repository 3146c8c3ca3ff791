package com.example.shop;

import io.temporal.activity.Activity;
import java.io.IOException;
import java.net.ConnectException;
import java.sql.SQLException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;

/** Activities, most of which fail. */
public class PaymentsImpl implements Payments {
  @Override
  public void reserve() {}

  @Override
  public void notifyCustomer() {}

  @Override
  public void charge() {
    try {
      insertPayment();
    } catch (SQLException e) {
      throw new IllegalStateException("could not charge", e); // blame: activity-chain-of-causes
    }
  }

  private void insertPayment() throws SQLException {
    try {
      connect();
    } catch (ConnectException e) {
      throw new SQLException("no connection to the database", e);
    }
  }

  private void connect() throws ConnectException {
    throw new ConnectException("Connection refused");
  }

  @Override
  public void printInvoice() {
    throw Activity.wrap(new IOException("the printer has no paper")); // blame: activity-wrap
  }

  @Override
  public void refund() throws InterruptedException, ExecutionException {
    CompletableFuture.runAsync(this::callBank).get();
  }

  private void callBank() {
    throw new IllegalArgumentException("the bank does not know the account"); // blame: activity-execution-exception
  }

  @Override
  public void checkFraud() {
    CompletableFuture.runAsync(this::score).join();
  }

  private void score() {
    throw new UnsupportedOperationException("the model is not loaded"); // blame: activity-completion-exception
  }

  @Override
  public int succeedAtAttempt(int attempt) {
    if (Activity.getExecutionContext().getInfo().getAttempt() < attempt) {
      throw new IllegalStateException("the stock service is busy");
    }
    return attempt;
  }
}
