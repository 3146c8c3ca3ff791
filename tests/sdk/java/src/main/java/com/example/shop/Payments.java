package com.example.shop;

import io.temporal.activity.ActivityInterface;
import java.util.concurrent.ExecutionException;

/** The activities of the shop. */
@ActivityInterface
public interface Payments {
  void reserve();

  void notifyCustomer();

  void charge();

  void printInvoice();

  void refund() throws InterruptedException, ExecutionException;

  void checkFraud();

  int succeedAtAttempt(int attempt);
}
