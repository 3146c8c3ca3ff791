//! Epochs: which caller may write.

use store::{Store, StoreError};

use crate::support::*;

pub(crate) fn epochs_grow(store: &dyn Store) {
    let epochs: Vec<_> = (0..3).map(|_| wait(store.open_epoch(1, None)).unwrap()).collect();
    assert!(epochs[0] > 0 && epochs.is_sorted_by(|a, b| a < b), "{epochs:?}");
}

pub(crate) fn an_older_epoch_is_fenced(store: &dyn Store) {
    let a = key("a", 1);
    let old = Shard::open(store);
    old.begin(&a, row(&a));
    // What was queued before the new epoch is still written.
    let queued = store.commit(old.batch(vec![append(&a, 2)]));
    let new = Shard::open(store);
    assert_eq!(wait(queued), Ok(()));
    assert_eq!(
        old.try_commit(vec![append(&a, 3)]),
        Err(StoreError::Fenced { shard: 1, epoch: old.epoch, current: new.epoch })
    );
    new.commit(vec![append(&a, 3)]);
    // A refused write of an old epoch does not affect its run.
    assert!(old.try_commit(vec![append(&a, 4)]).is_err());
    new.commit(vec![append(&a, 4)]);
}

pub(crate) fn a_shard_that_was_taken_is_not_taken_back(store: &dyn Store) {
    let old = Shard::open(store);
    let next = wait(store.open_epoch(1, Some(old.epoch))).unwrap();
    let fenced = |current| Err(StoreError::Fenced { shard: 1, epoch: next, current });
    let taken = wait(store.open_epoch(1, None)).unwrap();
    assert_eq!(wait(store.open_epoch(1, Some(next))), fenced(taken));
    // The new owner is not affected.
    let a = key("a", 1);
    Shard { store, number: 1, epoch: taken }.begin(&a, row(&a));
}

pub(crate) fn a_shard_without_an_epoch_is_fenced(store: &dyn Store) {
    let a = key("a", 1);
    for epoch in [0, 1] {
        let shard = Shard { store, number: 5, epoch };
        let fenced = StoreError::Fenced { shard: 5, epoch, current: 0 };
        assert_eq!(shard.try_commit(vec![begin(&a, row(&a))]), Err(fenced));
    }
    assert_eq!(wait(store.load(&a)).unwrap(), None);
}

pub(crate) fn shards_have_epochs_of_their_own(store: &dyn Store) {
    let (a, b) = (key("a", 1), key("b", 2));
    let (first, second) = (Shard::numbered(store, 1), Shard::numbered(store, 2));
    wait(store.open_epoch(1, None)).unwrap();
    assert!(first.try_commit(vec![begin(&a, row(&a))]).is_err());
    second.begin(&b, row(&b));
}
