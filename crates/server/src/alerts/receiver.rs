//! Somebody who gets messages: a webhook, or one address of e-mail.

use std::fmt::{self, Display, Formatter};

use lettre::message::Mailbox;

use super::alert::fingerprint;
use super::email::Mailer;
use super::error::{DeliveryError, SetupError};
use super::message::Message;
use super::webhook::{Webhook, signing_key};

pub struct Receiver {
    /// For the log. It has no part of a webhook's URL, which is a secret.
    name: String,
    /// Identifies the receiver in the store.
    pub(super) key: String,
    way: Way,
}

enum Way {
    Webhook(Box<Webhook>),
    Email(Box<(Mailer, Mailbox)>),
}

impl Receiver {
    /// `number` counts the webhooks from 1.
    pub fn webhook(number: usize, url: &str, secret: Option<&str>) -> Result<Self, SetupError> {
        let key = secret.map(signing_key).transpose()?;
        let webhook = Webhook::new(url, key).map_err(|rule| SetupError::Url {
            flag: "--alert-webhook",
            number,
            rule,
        })?;
        let way = Way::Webhook(Box::new(webhook));
        Ok(Self { name: format!("webhook {number}"), key: fingerprint(&[url]), way })
    }

    pub fn email(mailer: Mailer, to: Mailbox) -> Self {
        let name = to.email.to_string();
        Self { key: fingerprint(&[&name]), name, way: Way::Email(Box::new((mailer, to))) }
    }

    /// Tries once.
    pub(super) async fn send(&self, message: &Message) -> Result<(), DeliveryError> {
        match &self.way {
            Way::Webhook(webhook) => webhook.send(message).await,
            Way::Email(email) => email.0.send(&email.1, message).await,
        }
    }
}

impl Display for Receiver {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.name)
    }
}
