//! The leader's loop that gives a new bucket the earlier packs (docs/internals/cold-store.md#new-buckets).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use base::sync::lock;
use store::Store;
use store::packs::{Pack, PackQuery, PackState};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use crate::failure::Failure;
use crate::owner::UNFILLED;
use crate::pack_index::PackIndex;
use crate::status::Witness;
use crate::{Cold, PackName, rules};

const TICK: Duration = Duration::from_millis(250);

pub(crate) async fn run(cold: Arc<Cold>) {
    loop {
        let is_due = lock(&cold.health).may_lack_packs;
        let result = if is_due && cold.host.is_leader() { fill(&cold).await } else { Ok(()) };
        let pause = match result {
            Ok(()) => {
                lock(&cold.health).end_filling();
                TICK
            }
            Err(failure) => {
                let failing = lock(&cold.health).fail(Witness::Filler, &failure, cold.clock.now());
                rules::pause_after_failures(failing)
            }
        };
        sleep(pause).await;
    }
}

/// It keeps no position, because a second pass over the same packs only costs their listings.
async fn fill(cold: &Cold) -> Result<(), Failure> {
    let (pack_index, store) = (cold.pack_index()?, cold.tiered());
    while let Some(reason) = store.meta_get(UNFILLED).await? {
        let namespaces = BTreeSet::from_iter(cold.totals().await?.iter().map(|it| it.namespace));
        for namespace in namespaces {
            fill_namespace(cold, &pack_index, namespace).await?;
        }
        if store.meta_get(UNFILLED).await? == Some(reason) {
            store.meta_put(vec![(UNFILLED.to_owned(), None)]).await?;
        }
    }
    lock(&cold.health).may_lack_packs = false;
    Ok(())
}

async fn fill_namespace(cold: &Cold, pack_index: &PackIndex, id: Uuid) -> Result<(), Failure> {
    let mut rows = pack_index.rows(PackQuery { namespace: Some(id), ..PackQuery::default() });
    let (mut folder, mut listed) = (None, BTreeMap::new());
    while let Some(row) = rows.next().await? {
        let name = PackName::of(&row);
        if folder.replace(name.folder()) != Some(name.folder()) {
            listed = cold.buckets().list(name.folder()).await?;
        }
        let is_everywhere = listed.get(&name) == Some(&cold.buckets().each().len());
        if !is_everywhere && row.state != PackState::Uploading {
            let began = Instant::now();
            copy(cold, pack_index, &row).await?;
            sleep(rules::rest(began.elapsed(), 0)).await;
        }
    }
    Ok(())
}

async fn copy(cold: &Cold, pack_index: &PackIndex, row: &Pack) -> Result<(), Failure> {
    let copies = cold.read_copies(row).await?;
    let Some(object) = &copies.intact else { return cold.examine(row.id).await };
    for (bucket, loss) in &copies.losses {
        lock(&cold.health).begin_filling(bucket.url(), cold.clock.now());
        cold.may_write().await?;
        pack_index.write_anew(bucket, object, loss).await?;
    }
    let mut health = lock(&cold.health);
    health.forget_damage(row.id);
    health.recover(Witness::Filler);
    Ok(())
}
