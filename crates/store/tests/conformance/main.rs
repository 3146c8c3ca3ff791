//! What every store must do: the same cases run on each of them. Then they do the same random work and must agree. The
//! rest is what only happens to a file, or only to a database on a network.

#![allow(clippy::unwrap_used, clippy::expect_used)]

mod audit;
mod commits;
mod compare;
mod damage;
mod epochs;
mod examine;
mod files;
mod filters;
mod lists;
mod owned_rows;
mod postgres;
mod primary;
mod reads;
mod redo;
mod registry;
mod sites;
mod sqlite;
mod support;
mod texts;
mod wait;

/// Runs each case against a new store of each kind.
macro_rules! suite {
    ($($module:ident: $($case:ident),+;)+) => {
        mod in_memory {
            $($(#[test] fn $case() {
                super::$module::$case(&steadfast_store::MemoryStore::new());
            })+)+
        }
        mod in_postgres {
            $($(#[test] fn $case() {
                super::$module::$case(&super::postgres::new_store());
            })+)+
        }
        mod in_sqlite {
            $($(#[test] fn $case() {
                let folder = super::support::Folder::new();
                super::$module::$case(&folder.open());
            })+)+
        }
        mod in_sqlite_with_redo {
            $($(#[test] fn $case() {
                let folder = super::support::Folder::new();
                super::$module::$case(&folder.open_with_redo());
            })+)+
        }
    };
}

suite! {
    commits:
        an_execution_begins_with_record_1_and_a_row,
        records_are_dense_and_never_rewritten,
        a_batch_is_all_or_nothing,
        a_refused_batch_leaves_its_neighbours_alone,
        after_a_conflict_the_run_waits_for_the_next_epoch,
        batches_commit_in_call_order_even_if_nobody_waits,
        a_row_is_replaced_whole,
        only_one_run_of_an_id_is_current,
        ids_of_different_kinds_do_not_collide,
        continue_as_new_is_one_commit,
        a_snapshot_replaces_the_older_one,
        a_deletion_leaves_nothing_behind,
        a_deleted_run_takes_no_more_writes,
        the_counters_count;
    audit:
        an_entry_is_written_only_with_its_change,
        entries_keep_their_order_and_get_times_of_their_own,
        filters_and_pages_find_every_entry_once,
        only_old_entries_are_deleted,
        entries_that_differ_only_in_their_subjects_stay_apart;
    epochs:
        epochs_grow,
        an_older_epoch_is_fenced,
        a_shard_that_was_taken_is_not_taken_back,
        a_shard_without_an_epoch_is_fenced,
        shards_have_epochs_of_their_own;
    reads:
        nothing_is_found_in_an_empty_store,
        a_run_is_reached_only_under_its_whole_key,
        loading_gives_the_records_after_the_snapshot,
        records_come_in_pages_either_way,
        wakes_come_by_time_and_slot,
        a_wake_moves_and_goes,
        meta_is_a_small_ordered_map,
        a_closed_store_says_so;
    owned_rows:
        owned_rows_come_in_the_order_of_their_bytes,
        the_last_write_of_an_owned_row_counts,
        owned_rows_belong_to_one_execution_and_go_with_it,
        a_refused_batch_writes_no_owned_row;
    registry:
        of_two_writers_that_know_the_same_one_is_behind,
        a_reader_gets_what_came_after,
        notes_leave_the_registry_alone;
    lists:
        open_runs_come_first_then_the_newest,
        pages_hold_every_row_once,
        pages_stay_in_place_under_writes,
        any_column_orders_and_missing_values_come_last,
        a_foreign_cursor_is_refused,
        counts_go_by_group,
        counts_leave_child_workflows_out,
        a_count_with_too_many_groups_is_refused,
        what_cannot_be_sorted_or_grouped_is_refused,
        divisions_are_hidden_unless_named,
        a_search_attribute_is_gone_with_the_next_row;
    texts:
        text_matches_by_words,
        keyword_lists_match_by_member,
        prefixes_are_taken_literally,
        a_part_is_found_in_any_letter_case,
        a_search_of_ids_sees_each_row_once,
        run_ids_compare_as_ids_and_as_text;
    filters:
        every_built_in_column_filters,
        an_open_run_without_a_parent_lacks_some_columns,
        every_attribute_type_filters,
        a_missing_value_matches_neither_way,
        logic_has_three_values,
        nonsense_is_refused,
        a_filter_may_be_large,
        a_rare_value_is_found_among_many;
}
