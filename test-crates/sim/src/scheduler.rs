//! Simulated time, and the processes that take turns on the simulation's thread.
//!
//! Each process is a tokio runtime with its own clocks. In its turn it runs until all its tasks wait, and meanwhile time stands
//! still. A frozen process gets no turns, and a killed one is dropped.
//!
//! The network, the faults and the clients are tasks of the process [`OUTSIDE`], and wait with [`sleep`]. Time jumps to the end
//! of the next such sleep. Tokio does not tell when its next timer is due, so all processes also get a turn at each tick.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::{Builder, Runtime};
use tokio::sync::{Notify, oneshot};
use tokio::task::JoinHandle;

use crate::chance;
use crate::os::{self, Clocks};

/// All times and spans of the simulation. Time begins at 0.
pub(crate) type Millis = u64;

/// A right wall clock begins with the year 2030.
const FIRST_WALL_TIME: Millis = 1_893_456_000_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ProcessId(usize);

pub(crate) const OUTSIDE: ProcessId = ProcessId(0);

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct ClockError {
    /// How much too fast the monotonic clock runs, in thousandths.
    pub(crate) drift: i64,
    /// By how many milliseconds the wall clock is ahead.
    pub(crate) offset: i64,
}

struct Process {
    name: Rc<str>,
    /// `None` if the process is dead.
    runtime: Option<Rc<Runtime>>,
    /// Notified when all its tasks wait.
    idle: Arc<Notify>,
    clock_error: ClockError,
    is_frozen: bool,
    needs_turn: bool,
}

#[derive(Default)]
struct Scheduler {
    now: Millis,
    sleepers: BTreeMap<Millis, Vec<oneshot::Sender<()>>>,
    processes: Vec<Process>,
    /// The process whose turn it is.
    current: usize,
    clock_offset_max: Millis,
    /// The runtimes of killed processes. One runtime cannot be dropped in the turn of another.
    killed: Vec<(usize, Rc<Runtime>)>,
}

thread_local! {
    static SCHEDULER: RefCell<Scheduler> = RefCell::default();
}

fn with<T>(id: ProcessId, access: impl FnOnce(&mut Process) -> T) -> T {
    SCHEDULER.with_borrow_mut(|scheduler| access(&mut scheduler.processes[id.0]))
}

pub(crate) fn now() -> Millis {
    SCHEDULER.with_borrow(|scheduler| scheduler.now)
}

/// The process whose turn it is.
pub(crate) fn current() -> ProcessId {
    SCHEDULER.with_borrow(|scheduler| ProcessId(scheduler.current))
}

pub(crate) fn name(id: ProcessId) -> Rc<str> {
    with(id, |process| Rc::clone(&process.name))
}

/// For tasks of [`OUTSIDE`].
pub(crate) async fn sleep(span: Millis) {
    let (wake, woken) = oneshot::channel();
    SCHEDULER.with_borrow_mut(|scheduler| {
        scheduler.sleepers.entry(scheduler.now + span).or_default().push(wake);
    });
    let _ = woken.await;
}

/// For tasks of [`OUTSIDE`].
pub(crate) async fn timeout<T>(span: Millis, work: impl Future<Output = T>) -> Option<T> {
    tokio::select! {
        biased;
        done = work => Some(done),
        () = sleep(span) => None,
    }
}

/// A new process, without tasks.
pub(crate) fn start(name: &str, clock_error: ClockError) -> ProcessId {
    let idle = Arc::new(Notify::new());
    let notify = Arc::clone(&idle);
    let mut builder = Builder::new_current_thread();
    builder.enable_time().on_thread_park(move || notify.notify_waiters());
    // These change the order in which tasks, timers and messages get their turns.
    builder.event_interval(chance::one_of(&[1, 7, 61]));
    builder.global_queue_interval(chance::one_of(&[1, 5, 31]));
    builder.on_thread_start(|| panic!("a server has started a thread, so seeds do not repeat"));
    let process = Process {
        name: name.into(),
        runtime: None,
        idle,
        clock_error,
        is_frozen: false,
        needs_turn: false,
    };
    let (id, before) = SCHEDULER.with_borrow_mut(|scheduler| {
        scheduler.processes.push(process);
        (scheduler.processes.len() - 1, scheduler.current)
    });
    set_clock_offset(ProcessId(id), clock_error.offset);
    // A runtime counts its time from its own clock.
    switch_to(id);
    let runtime: io::Result<Runtime> = builder.build();
    switch_to(before);
    // Only a driver for I/O can fail to start.
    with(ProcessId(id), |process| process.runtime = runtime.ok().map(Rc::new));
    ProcessId(id)
}

/// `None` if the process is dead.
pub(crate) fn spawn<T: Send + 'static>(
    id: ProcessId,
    task: impl Future<Output = T> + Send + 'static,
) -> Option<JoinHandle<T>> {
    wake(id);
    Some(with(id, |process| process.runtime.clone())?.spawn(task))
}

/// Gives a process a turn before time goes on. Whoever wakes a task of another process must call this.
pub(crate) fn wake(id: ProcessId) {
    with(id, |process| process.needs_turn = true);
}

pub(crate) fn kill(id: ProcessId) {
    let runtime = with(id, |process| process.runtime.take());
    SCHEDULER.with_borrow_mut(|scheduler| scheduler.killed.extend(runtime.map(|it| (id.0, it))));
}

pub(crate) fn is_alive(id: ProcessId) -> bool {
    with(id, |process| process.runtime.is_some())
}

pub(crate) fn set_frozen(id: ProcessId, is_frozen: bool) {
    with(id, |process| process.is_frozen = is_frozen);
}

pub(crate) fn is_frozen(id: ProcessId) -> bool {
    with(id, |process| process.is_frozen && process.runtime.is_some())
}

pub(crate) fn set_clock_offset(id: ProcessId, offset: i64) {
    with(id, |process| process.clock_error.offset = offset);
    SCHEDULER.with_borrow_mut(|scheduler| {
        scheduler.clock_offset_max = scheduler.clock_offset_max.max(offset.unsigned_abs());
    });
}

/// The most by which a wall clock has been wrong so far.
pub(crate) fn clock_offset_max() -> Millis {
    SCHEDULER.with_borrow(|scheduler| scheduler.clock_offset_max)
}

/// By how much a span that the servers measure may be too short. It may begin on a clock that is behind, and end on one that is ahead.
/// Besides, a node that starts goes a second ahead if the time that another one has stored is in its future, and the next one may do
/// that again.
pub(crate) fn clock_error() -> Millis {
    match clock_offset_max() {
        0 => 100,
        offset => 2 * offset + 2_200,
    }
}

/// What a right wall clock shows.
pub(crate) fn wall_time() -> Millis {
    FIRST_WALL_TIME + now()
}

/// Runs all processes until `main` has ended, which is a task of [`OUTSIDE`].
pub(crate) fn run(main: impl Future<Output = ()> + Send + 'static) {
    // A timer of a server is late by at most this much.
    let tick = chance::one_of(&[10, 25, 40]);
    let Some(main) = spawn(start("outside", ClockError::default()), main) else { return };
    while !main.is_finished() {
        let sleepers = SCHEDULER.with_borrow_mut(|scheduler| {
            let next_tick = (scheduler.now / tick + 1) * tick;
            let first = scheduler.sleepers.keys().next().copied();
            scheduler.now = first.map_or(next_tick, |first| first.min(next_tick));
            if scheduler.now == next_tick {
                scheduler.processes.iter_mut().for_each(|process| process.needs_turn = true);
            }
            scheduler.sleepers.remove(&scheduler.now)
        });
        sleepers.into_iter().flatten().for_each(|wake| _ = wake.send(()));
        turn(OUTSIDE.0);
        while let Some(next) = next_turn() {
            turn(next);
            turn(OUTSIDE.0);
        }
    }
    // The program ends next, and the runtimes need not.
    std::mem::forget(SCHEDULER.take());
}

fn next_turn() -> Option<usize> {
    SCHEDULER.with_borrow(|scheduler| {
        let is_ready = |process: &Process| {
            process.needs_turn && !process.is_frozen && process.runtime.is_some()
        };
        scheduler.processes.iter().position(is_ready)
    })
}

fn turn(number: usize) {
    let (runtime, idle) = with(ProcessId(number), |process| {
        process.needs_turn = false;
        (process.runtime.clone(), Arc::clone(&process.idle))
    });
    let Some(runtime) = runtime else { return };
    switch_to(number);
    runtime.block_on(async {
        // This lets the runtime fire its timers.
        tokio::task::yield_now().await;
        idle.notified().await;
    });
    drop(runtime);
    while let Some((number, runtime)) =
        SCHEDULER.with_borrow_mut(|scheduler| scheduler.killed.pop())
    {
        switch_to(number);
        drop(runtime);
        wake(OUTSIDE);
    }
}

fn switch_to(number: usize) {
    let (now, error) = SCHEDULER.with_borrow_mut(|scheduler| {
        scheduler.current = number;
        (scheduler.now, scheduler.processes[number].clock_error)
    });
    os::set_clocks(Clocks {
        monotonic: Duration::from_millis(
            now.saturating_add_signed(now.cast_signed() * error.drift / 1000),
        ),
        wall: Duration::from_millis((FIRST_WALL_TIME + now).saturating_add_signed(error.offset)),
    });
}
