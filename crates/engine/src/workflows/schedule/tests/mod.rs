//! Stories and random worlds of schedules (`stories.rs`, `fuzz.rs`), with simple workflows (`world.rs`).

mod catch_up;
mod clock;
mod fuzz;
mod health;
mod stories;
mod world;
