//! The types that a program gets from `FirstAdmin::make`, and the error of access control at a start.

use std::error::Error;
use std::fmt::{Debug, Display};
use std::sync::Arc;

use access::{Account, Grant, OpenError, Place, Principal, StoredGrant, Target, Unknown};
use engine::Namespace;
use engine::values::rejection::Rejection;
use engine::values::time::Timestamp;
use prost::Message;
use proto::steadfast::api::v1::{KeyPurpose, Role, StreamRefusal};
use proto::temporal::api::failure::v1::Failure;
use steadfast::registry::Entry;
use steadfast::server::Secret;
use steadfast::store::StoreError;
use uuid::Uuid;

all_variants! {
    Rejection {
        InvalidArgument(String),
        FailedPrecondition(String),
        AlreadyExists(String),
        NotFound(String),
        PermissionDenied(String),
        WorkerDeploymentLimit(String),
        Unimplemented(String),
        Internal(String),
        Quarantined,
        NeedsJournal,
        WorkflowNotFound { workflow_id: String },
        RunNotFound { workflow_id: String, run_id: String },
        ChainNotFound,
        AlreadyCompleted,
        WorkflowTaskNotFound,
        CompletionPagesLost(String),
        WorkflowTaskHeartbeatTimeout,
        ActivityTaskNotFound,
        ActivityNotFound { activity_id: String },
        AlreadyStarted {
            message: String,
            start_request_id: String,
            run_id: Uuid,
            first_execution_run_id: String,
        },
        ActivityAlreadyStarted { start_request_id: String, run_id: Uuid },
        StandaloneActivityNotFound { activity_id: String },
        NexusOperationAlreadyStarted { start_request_id: String, run_id: Uuid },
        NexusOperationNotFound { operation_id: String },
        ScheduleExists { schedule_id: String },
        QueryFailed { message: String, failure: Option<Box<Failure>> },
        WorkflowNotReady(String),
        BusyWorkflow(String),
        ConcurrentLimit(String),
        UpdateAborted,
        UpdateNotFound { update_id: String },
        UpdateWithStart(Box<Rejection>),
        Stream { message: String, refusal: Box<StreamRefusal> },
        NamespaceNotFound { namespace: String },
        TaskGone,
    }
}
implements! { Rejection: Clone, Debug, PartialEq, Error, Display, Send, Sync }

fn rejection_invalid(message: impl Into<String>) -> Rejection {
    Rejection::invalid(message)
}

all_variants! { OpenError { Store(StoreError), Setting(String) } }
implements! { OpenError: Debug, Error, Display, From<StoreError>, Send, Sync }

some_fields! { Account { record: Record, principal: Arc<Principal> } }
implements! { Account: Clone, Entry, Send, Sync }
const _: fn(&Account, Record) -> Account = Account::with;
const _: fn(&Account, Timestamp) = Account::used;
const _: fn(&Account) -> Option<Timestamp> = Account::last_use;

all_fields! {
    Principal {
        name: Arc<str>,
        grants: Vec<Grant>,
        unknown: Option<Unknown>,
        expires: Option<Timestamp>,
    }
}
implements! { Principal: Debug, Send, Sync }
const _: fn() -> Arc<Principal> = Principal::unrestricted;
const _: fn() -> Arc<Principal> = Principal::anonymous;
const _: fn(Arc<str>, Vec<Grant>) -> Arc<Principal> = Principal::known;
const _: fn(Unknown) -> Arc<Principal> = Principal::unknown;
const _: fn(Arc<str>, Unknown) -> Arc<Principal> = Principal::rejected;
const _: fn(&Principal) -> bool = Principal::is_authenticated;
const _: fn(&Principal, Role, Target<'_>) -> bool = Principal::has;

fn principal_roles(this: &Principal, target: Target<'_>) -> impl Iterator<Item = Role> {
    Principal::roles(this, target)
}

implements! { StoredGrant: Clone, PartialEq, Eq, Message, Default, Debug, Send, Sync }
const _: fn(&StoredGrant) -> &[u8] = StoredGrant::namespace;
const _: fn(&StoredGrant) -> Role = StoredGrant::role;
const _: fn(&mut StoredGrant, Role) = StoredGrant::set_role;
const _: fn(Option<Uuid>, Role) -> StoredGrant = StoredGrant::new;
const _: fn(&StoredGrant) -> Option<Uuid> = StoredGrant::namespace_id;
const _: fn(&StoredGrant) -> Grant = StoredGrant::to_grant;

all_fields! { Grant { place: Place, role: Role } }
implements! { Grant: Debug, Clone, PartialEq, Eq, Send, Sync }

all_variants! {
    Unknown {
        NoCredential,
        Scheme,
        Key,
        KeyExpired,
        User,
        NoJwtKeys,
        TokenMalformed,
        TokenSubject,
        KeysUnread,
        TokenKey,
        TokenSignature,
        TokenExpired,
        TokenEarly,
        TokenAudience,
        TokenIssuer,
    }
}
implements! { Unknown: Debug, Clone, Copy, PartialEq, Eq, Error, Display, Send, Sync }
const _: fn(Unknown) -> bool = Unknown::is_expiry;

type StaticTarget = Target<'static>;
all_variants! { StaticTarget { Server, Namespace(&'static Namespace), Name(&'static str) } }
implements! { StaticTarget: Debug, Clone, Copy, Send, Sync }
const _: fn(StaticTarget) -> &'static str = Target::name;

all_variants! { Place { All, Id(Uuid), Name(String) } }
implements! { Place: Debug, Clone, PartialEq, Eq, Send, Sync }

type Record = <Account as Entry>::Record;
all_fields! {
    Record {
        name: String,
        grants: Vec<StoredGrant>,
        create_time: i64,
        creator: String,
        password_hash: Option<String>,
        key_digest: Option<String>,
        expire_time: Option<i64>,
        owner: Option<Vec<u8>>,
        key_purpose: i32,
        signing_key: Option<String>,
    }
}
implements! { Record: Clone, PartialEq, Message, Default, Debug, Send, Sync }
const _: fn(&Record) -> Option<Uuid> = Record::owner_id;
const _: fn(&mut Record, KeyPurpose, &str) -> Result<Secret, Rejection> = Record::give_purpose;

all_variants! { Role { Unspecified, Read, Worker, Write, Admin } }

all_variants! { KeyPurpose { Unspecified, Events, Signing } }
