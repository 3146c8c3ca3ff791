//! The search box: takes any text, or a filter.

mod page;
mod results;

use crate::kit::account::READ;

use crate::routes::Routes;

pub(crate) use self::page::destination;

pub(crate) fn routes() -> Routes {
    Routes::new().page("/namespaces/{namespace}/find", READ, page::show)
}
