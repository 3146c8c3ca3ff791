//! Checks a Cassandra keyspace as a start would, and says what else costs availability.

use cassandra::{CassandraAddress, CassandraError, Keyspace, Tuning};
use node::cluster::problems;

use super::Finding;
use crate::config::Dev;
use crate::storage::compare_with_cassandra_clock;

/// Empty unless `--store` names a keyspace.
pub(super) async fn findings(dev: &Dev) -> Vec<Finding> {
    match dev.cassandra() {
        Ok(None) => Vec::new(),
        Ok(Some(address)) => examine(dev, &address).await.unwrap_or_else(|error| {
            vec![Finding::urgent(
                format!("{address}: {error}."),
                "No server starts on this keyspace.",
            )]
        }),
        Err(error) => {
            vec![Finding::urgent(format!("{error}."), "No server starts with these flags.")]
        }
    }
}

async fn examine(dev: &Dev, address: &CassandraAddress) -> Result<Vec<Finding>, CassandraError> {
    let keyspace = Keyspace::connect(address, Tuning::default()).await?;
    let (name, view) = keyspace.cluster().await?;
    if let Some(other) = name.filter(|name| name != dev.cluster.name()) {
        return Err(CassandraError::OtherCluster(other));
    }
    let (setup, hosts) = (keyspace.setup(), keyspace.tables().hosts());
    let members = match Vec::from_iter(view.members.iter().map(|member| &*member.name)).join(", ") {
        names if names.is_empty() => "no members".to_owned(),
        names => format!("these members: {names}"),
    };
    let safety = format!(
        "It has {} replicas on {} hosts. Each host that answers syncs its commit log.",
        setup.replicas,
        hosts.len()
    );
    let mut found = vec![Finding::fine(format!("{address} has {members}.")), Finding::fine(safety)];
    found.extend(
        hosts.iter().filter_map(problems::of_host).map(|it| Finding::urgent(it.summary, it.advice)),
    );
    found.extend(setup.advice.iter().map(|(text, remedy)| Finding::note(text, *remedy)));
    if let Err(offset) = compare_with_cassandra_clock(setup, &dev.cluster) {
        found.push(Finding::urgent(format!("No server starts here: {offset}."), ""));
    }
    Ok(found)
}
