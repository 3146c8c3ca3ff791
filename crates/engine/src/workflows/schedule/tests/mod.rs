//! Stories and random worlds of schedules (`stories.rs`, `fuzz.rs`), with simple workflows (`world.rs`).

mod clock;
mod fuzz;
mod stories;
mod world;
