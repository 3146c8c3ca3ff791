//! The API's TestService. Tests of users' workflows lock and unlock a clock that skips time. Only served if the server
//! has such a clock.

use std::sync::Arc;

use bytes::Bytes;
use clock::Clock;
use engine::values::time::{Timestamp, duration};
use http::{Request, Response};
use hyper::body::Incoming;
use node::time_skipping::{NotLocked, TimeSkipping};
use proto::temporal::api::testservice::v1::{
    GetCurrentTimeResponse, LockTimeSkippingResponse, SleepRequest, SleepResponse,
    SleepUntilRequest, UnlockTimeSkippingResponse,
};
use rpc::connections::Connection;
use rpc::error::WireError;
use rpc::frames;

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
        let request: SleepRequest = frames::decode(message)?;
        Ok(clock.now().after(duration(request.duration.as_ref())))
    };
    match method {
        "LockTimeSkipping" => {
            clock.lock();
            Ok(frames::frame(&LockTimeSkippingResponse {}))
        }
        "UnlockTimeSkipping" => {
            clock.unlock().map_err(unbalanced)?;
            Ok(frames::frame(&UnlockTimeSkippingResponse {}))
        }
        "Sleep" => {
            clock.sleep_until(after(message)?).await;
            Ok(frames::frame(&SleepResponse {}))
        }
        "SleepUntil" => {
            let request: SleepUntilRequest = frames::decode(message)?;
            if let Some(time) = &request.timestamp {
                clock.sleep_until(Timestamp::from_proto(time)).await;
            }
            Ok(frames::frame(&SleepResponse {}))
        }
        "UnlockTimeSkippingWithSleep" => {
            let slept = clock.unlock_until(after(message)?).await;
            slept.map_err(unbalanced)?;
            Ok(frames::frame(&SleepResponse {}))
        }
        "GetCurrentTime" => {
            Ok(frames::frame(&GetCurrentTimeResponse { time: Some(clock.now().to_proto()) }))
        }
        _ => Err(WireError::unimplemented(format!(
            "unknown method {method} for service {TEST_SERVICE}"
        ))),
    }
}

fn unbalanced(_: NotLocked) -> WireError {
    WireError::failed_precondition("Unbalanced lock and unlock calls: time skipping is not locked")
}
