package com.example.shop;

import java.util.List;

/** The input of an order. */
public record Cart(String coupon, String quantity, List<String> items) {}
