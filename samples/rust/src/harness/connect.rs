use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use temporalio_client::{Client, ClientKeepAliveOptions, ClientOptions, Connection, ConnectionOptions};
use url::Url;

/// Tries to connect for half a minute, because the server may still be starting.
pub async fn connect(address: &str, namespace: &str) -> Result<Client> {
    let url = Url::parse(&format!("http://{address}")).context("the address is not HOST:PORT")?;
    // Leaves a silent node of a cluster after 4 seconds, not after 45.
    // Temporal's own server refuses such frequent pings.
    let span = Duration::from_secs(2);
    let keep_alive = ClientKeepAliveOptions::builder().interval(span).timeout(span).build();
    let began = Instant::now();
    loop {
        let options = ConnectionOptions::new(url.clone())
            .identity(format!("demo-{}", std::process::id()))
            .connect_timeout(Duration::from_secs(3))
            .keep_alive(Some(keep_alive.clone()))
            .build();
        match Connection::connect(options).await {
            Ok(connection) => {
                return Ok(Client::new(connection, ClientOptions::new(namespace).build())?);
            }
            Err(error) if began.elapsed() > Duration::from_secs(30) => return Err(error.into()),
            Err(_) => tokio::time::sleep(Duration::from_millis(300)).await,
        }
    }
}
