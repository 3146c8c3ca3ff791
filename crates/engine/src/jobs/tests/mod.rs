//! Tests of queue sets. The rules that BullMQ has, too, are tested through its API, in `clients/bullmq`.

mod cache;
mod messages;
mod rules;
mod sizes;
mod world;
