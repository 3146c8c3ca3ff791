package com.example.shop;

import io.temporal.workflow.WorkflowInterface;
import io.temporal.workflow.WorkflowMethod;

/** An order that takes no messages. */
@WorkflowInterface
public interface Order {
  @WorkflowMethod
  void place(Cart cart) throws InterruptedException;
}
