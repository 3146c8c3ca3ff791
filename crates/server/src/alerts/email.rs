//! Sends messages by e-mail, through the operator's SMTP server.

use std::time::Duration;

use lettre::message::header::{HeaderName, HeaderValue};
use lettre::message::{Mailbox, SinglePart};
use lettre::transport::smtp::authentication::Credentials;
use lettre::transport::smtp::client::{Tls, TlsParameters};
use lettre::transport::smtp::extension::ClientId;
use lettre::{SmtpTransport, Transport as _};

use super::message::Message;

/// How long the SMTP server may take for each answer.
const PATIENCE: Duration = Duration::from_secs(20);

/// How the connection to the SMTP server is protected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum SmtpSecurity {
    /// Switch to TLS before anything else, and give up if the server cannot.
    Starttls,
    /// TLS from the first byte.
    Tls,
    /// No encryption, for a relay on this machine or in a trusted network.
    None,
}

/// An SMTP server, and the sender's address.
#[derive(Clone)]
pub(crate) struct Mailer {
    server: (String, u16),
    security: SmtpSecurity,
    login: Option<Credentials>,
    from: Mailbox,
}

impl Mailer {
    /// `login` is a user and a password. This reads the trusted certificates, and does not connect.
    ///
    /// # Errors
    /// If TLS cannot be set up.
    pub(crate) fn new(
        (host, port): (&str, u16),
        security: SmtpSecurity,
        login: Option<(&str, &str)>,
        from: Mailbox,
    ) -> Result<Self, String> {
        let login = login.map(|(user, password)| Credentials::new(user.into(), password.into()));
        let mailer = Self { server: (host.to_owned(), port), security, login, from };
        mailer.transport().map(|_| mailer)
    }

    /// Each message gets a new one, because the trusted certificates may have changed.
    fn transport(&self) -> Result<SmtpTransport, String> {
        let (host, port) = &self.server;
        let parameters = || TlsParameters::new(host.clone()).map_err(|error| error.to_string());
        let tls = match self.security {
            SmtpSecurity::Starttls => Tls::Required(parameters()?),
            SmtpSecurity::Tls => Tls::Wrapper(parameters()?),
            SmtpSecurity::None => Tls::None,
        };
        let mut builder = SmtpTransport::builder_dangerous(host)
            .port(*port)
            .tls(tls)
            .hello_name(hello_name(self.from.email.domain()))
            .timeout(Some(PATIENCE));
        if let Some(login) = &self.login {
            builder = builder.credentials(login.clone());
        }
        Ok(builder.build())
    }

    pub(super) async fn send(&self, to: &Mailbox, message: &Message) -> Result<(), String> {
        // It keeps out-of-office replies away.
        let automatic = HeaderName::new_from_ascii_str("Auto-Submitted");
        let mail = lettre::Message::builder()
            .from(self.from.clone())
            .to(to.clone())
            .subject(message.subject())
            .message_id(Some(format!("<{}@{}>", message.id, self.from.email.domain())))
            .raw_header(HeaderValue::new(automatic, "auto-generated".to_owned()))
            .singlepart(SinglePart::plain(message.text()))
            .map_err(|error| error.to_string())?;
        let mailer = self.clone();
        let send = move || mailer.transport()?.send(&mail).map_err(|error| error.to_string());
        // The caller waits for the end, so each recipient holds at most one thread.
        tokio::task::spawn_blocking(send).await.map_err(|error| error.to_string())?.map(drop)
    }
}

/// The name in the greeting. Google's relay turns the library's default away, which is the address of loopback. The greeting must be
/// ASCII, which the sender's domain need not be.
fn hello_name(sender_domain: &str) -> ClientId {
    let is_name = |name: &&str| name.is_ascii() && !["", "localhost"].contains(name);
    let host = whoami::hostname().unwrap_or_default();
    let name = [sender_domain, &host].into_iter().find(is_name);
    name.map_or_else(ClientId::default, |name| ClientId::Domain(name.to_owned()))
}
