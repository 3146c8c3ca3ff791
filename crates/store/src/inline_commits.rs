//! A public item that no store has any use for.
#![allow(deprecated)]

/// No value of this type exists: each store commits on a thread of its own.
#[deprecated = "no store commits on its caller's thread"]
#[derive(Clone)]
pub struct InlineCommits(std::convert::Infallible);

impl InlineCommits {
    pub fn hold(&self) {
        match self.0 {}
    }

    pub fn commit_held(&self) -> bool {
        match self.0 {}
    }

    pub fn release(&self) {
        match self.0 {}
    }
}
