//! The API's TestService. Tests of users' workflows lock and unlock a clock that skips time. Only served if the server
//! has such a clock.

use std::sync::Arc;

use base::clock::Clock;
use base::error::WireError;
use bytes::Bytes;
use engine::values::time::{Timestamp, duration};
use http::{Request, Response};
use hyper::body::Incoming;
use net::connections::Connection;
use net::wire;
use node::time_skipping::{NotLocked, TimeSkipping};
use proto::temporal::api::testservice::v1::{
    GetCurrentTimeResponse, LockTimeSkippingResponse, SleepRequest, SleepResponse,
    SleepUntilRequest, UnlockTimeSkippingResponse,
};

use super::receive::message_to_service;
use super::reply::{ReplyBody, failure, success};
use super::{Frontend, Metadata, rule};

pub(crate) const TEST_SERVICE: &str = "temporal.api.testservice.v1.TestService";

pub(crate) async fn serve(
    frontend: Arc<Frontend>,
    clock: Arc<TimeSkipping>,
    metadata: Metadata,
    method: String,
    connection: Arc<Connection>,
    request: Request<Incoming>,
) -> Response<ReplyBody> {
    let read =
        message_to_service(&frontend, (&metadata, rule::TEST_SERVICE), &connection, request).await;
    let answered = match read {
        Ok((message, _held)) => answer(&clock, &method, message).await,
        Err(error) => Err(error),
    };
    match answered {
        Ok(framed) => success(framed),
        Err(error) => failure(&error),
    }
}

async fn answer(clock: &TimeSkipping, method: &str, message: Bytes) -> Result<Bytes, WireError> {
    let after = |message| -> Result<Timestamp, WireError> {
        let request: SleepRequest = wire::decode(message)?;
        Ok(clock.now().after(duration(request.duration.as_ref())))
    };
    match method {
        "LockTimeSkipping" => {
            clock.lock();
            Ok(wire::frame(&LockTimeSkippingResponse {}))
        }
        "UnlockTimeSkipping" => {
            clock.unlock().map_err(unbalanced)?;
            Ok(wire::frame(&UnlockTimeSkippingResponse {}))
        }
        "Sleep" => {
            clock.sleep_until(after(message)?).await;
            Ok(wire::frame(&SleepResponse {}))
        }
        "SleepUntil" => {
            let request: SleepUntilRequest = wire::decode(message)?;
            if let Some(time) = &request.timestamp {
                clock.sleep_until(Timestamp::from_proto(time)).await;
            }
            Ok(wire::frame(&SleepResponse {}))
        }
        "UnlockTimeSkippingWithSleep" => {
            let slept = clock.unlock_until(after(message)?).await;
            slept.map_err(unbalanced)?;
            Ok(wire::frame(&SleepResponse {}))
        }
        "GetCurrentTime" => {
            Ok(wire::frame(&GetCurrentTimeResponse { time: Some(clock.now().to_proto()) }))
        }
        _ => Err(WireError::unimplemented(format!(
            "unknown method {method} for service {TEST_SERVICE}"
        ))),
    }
}

fn unbalanced(_: NotLocked) -> WireError {
    WireError::failed_precondition("Unbalanced lock and unlock calls: time skipping is not locked")
}
