//! What the tests of all machines share: story files, their language, random numbers from a seed, and a world around a
//! machine.

pub(crate) mod random;
pub(crate) mod rows;
pub(crate) mod story;
pub(crate) mod why;
pub(crate) mod words;
pub(crate) mod world;
