/* Group commit: syncs the write-ahead log for all waiting commits, in a thread that never holds the GIL.

   Commits are numbered from 1. A caller passes a number only when that commit and all earlier ones are in the log, so any
   later sync makes them durable. A waiting thread syncs the log itself unless a sync is running. An event loop instead
   watches a notifier, which is signalled when a sync ends.

   A fast disk would sync nearly every commit of a busy loop by itself, which costs more CPU time than the commit. The thread
   therefore pauses briefly after a sync, until as many commits are waiting as the loop's notifier asks for. */
#include "module.h"
#include "threads.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#ifdef FAUNA_LINUX
#include <sys/eventfd.h>
#endif

enum { NOTIFIERS_MAX = 4 };
static const double LOOKED_AT_SIGNALS_S = 0.1, PAUSE_S = 0.0003;

/* --- Notifier ------------------------------------------------------------------------------------------------------ */

typedef struct {
  PyObject_HEAD
  int descriptor, signalled; /* the ends that are read and written; an eventfd is both */
  uint64_t group; /* the number of commits that are worth waiting for; used only under the GIL */
} Notifier;

static PyTypeObject *NotifierType = NULL;
static PyTypeObject *SyncsType = NULL;

/* Open the two ends of a notifier, which never block. Return -1 with errno set on failure. */
static int open_ends(int *ends) {
#ifdef FAUNA_LINUX
  return ends[0] = ends[1] = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
#else
  if (pipe(ends) != 0) return -1;
  for (int i = 0; i < 2; i++) fcntl(ends[i], F_SETFD, FD_CLOEXEC), fcntl(ends[i], F_SETFL, O_NONBLOCK);
  return 0;
#endif
}

static void close_ends(int descriptor, int signalled) {
  close(descriptor);
  if (signalled != descriptor) close(signalled);
}

static PyObject *Notifier_new(PyTypeObject *type, PyObject *arguments, PyObject *named) {
  (void)arguments;
  (void)named;
  int ends[2];
  if (open_ends(ends) < 0) return PyErr_SetFromErrno(PyExc_OSError);
  Notifier *self = (Notifier *)PyType_GenericAlloc(type, 0);
  if (self == NULL) close_ends(ends[0], ends[1]);
  else self->descriptor = ends[0], self->signalled = ends[1];
  return (PyObject *)self;
}

static void Notifier_dealloc(PyObject *object) {
  PyTypeObject *type = Py_TYPE(object);
  close_ends(((Notifier *)object)->descriptor, ((Notifier *)object)->signalled);
  PyObject_Free(object);
  Py_DECREF(type);
}

static PyObject *Notifier_fileno(PyObject *object, PyObject *nothing) {
  (void)nothing;
  return PyLong_FromLong(((Notifier *)object)->descriptor);
}

static PyObject *Notifier_acknowledge(PyObject *object, PyObject *nothing) {
  (void)nothing;
  uint64_t signals[64]; /* a pipe that holds more stays readable */
  return PyBool_FromLong(read(((Notifier *)object)->descriptor, signals, sizeof signals) > 0);
}

static PyObject *Notifier_group_by(PyObject *object, PyObject *given) {
  uint64_t group = PyLong_AsUnsignedLongLong(given);
  if (PyErr_Occurred()) return NULL;
  ((Notifier *)object)->group = group;
  Py_RETURN_NONE;
}

static PyMethodDef Notifier_methods[] = {
    {"group_by", Notifier_group_by, METH_O, "Let a sync that closely follows another wait for this many commits."},
    {"fileno", Notifier_fileno, METH_NOARGS, "Return the descriptor that becomes readable when it is signalled."},
    {"acknowledge", Notifier_acknowledge, METH_NOARGS, "Reset the notifier, and return whether it was signalled."},
    {NULL, NULL, 0, NULL},
};
static PyType_Slot Notifier_slots[] = {
    {Py_tp_new, Notifier_new}, {Py_tp_dealloc, Notifier_dealloc}, {Py_tp_methods, Notifier_methods}, {0, NULL}};
static PyType_Spec Notifier_spec = {"fauna.native.library.Notifier", sizeof(Notifier), 0, Py_TPFLAGS_DEFAULT, Notifier_slots};

/* --- Syncs --------------------------------------------------------------------------------------------------------- */

typedef struct {
  Notifier *notifier; /* kept to the end, so that its descriptor is not reused while it can be signalled */
  uint64_t asked, notified;
} Listener;

typedef struct {
  PyObject_HEAD
  int descriptor, made; /* made: the lock and the members after it are initialized */
  pthread_mutex_t lock; /* never held while the log is synced or a notifier is signalled */
  pthread_cond_t ended; /* signalled when a sync ends */
  Thread thread;
  int forks; /* `forks` at creation: a forked child has no thread, and may lack the lock's holder */
  int busy, waiting, closed, pausing;
  uint64_t group; /* of the notifier that asked last */
  uint64_t named, asked; /* the latest commit known to be in the log; the one that the thread must sync */
  _Atomic uint64_t synced, times;
  _Atomic int problem; /* errno of a failed sync, after which the state on disk is unknown and syncs stop */
  Listener listeners[NOTIFIERS_MAX];
} Syncs;

static int forks; /* the number of forks that led to this process */

static void count_fork(void) {
  forks++;
}

static int is_over(Syncs *self, uint64_t number) {
  return atomic_load(&self->synced) >= number || atomic_load(&self->problem) != 0;
}

static void ring(const int *descriptors, int count) {
  const uint64_t one = 1;
  for (int i = 0; i < count; i++)
    while (write(descriptors[i], &one, sizeof one) < 0 && errno == EINTR) continue; /* a full notifier is readable already */
}

/* Collect the notifiers that must be signalled now, and return their count. */
static int due(Syncs *self, int *descriptors) {
  int count = 0, failed = atomic_load(&self->problem) != 0;
  uint64_t synced = atomic_load(&self->synced);
  for (int i = 0; i < NOTIFIERS_MAX && self->listeners[i].notifier != NULL; i++) {
    Listener *listener = &self->listeners[i];
    if (listener->asked <= listener->notified || (synced <= listener->notified && !failed)) continue;
    listener->notified = failed ? listener->asked : synced;
    descriptors[count++] = listener->notifier->signalled;
  }
  return count;
}

/* Make a file's content durable. Return -1 with errno set on failure. */
static int sync_data(int descriptor) {
#ifdef FAUNA_LINUX
  return fdatasync(descriptor);
#else
#ifdef F_FULLFSYNC /* on macOS, fsync leaves the data in the drive's cache; some file systems have nothing else */
  if (fcntl(descriptor, F_FULLFSYNC) != -1) return 0;
  if (errno != ENOTSUP && errno != ENOTTY && errno != EINVAL) return -1;
#endif
  return fsync(descriptor);
#endif
}

/* Sync the log. Requires the lock, which is released meanwhile, and that no other sync is running. */
static void sync_log(Syncs *self) {
  uint64_t number = self->named;
  int descriptor = self->descriptor, problem, ringing[NOTIFIERS_MAX];
  self->busy = 1;
  pthread_mutex_unlock(&self->lock);
  do problem = sync_data(descriptor) == 0 ? 0 : errno;
  while (problem == EINTR);
  self->times++;
  pthread_mutex_lock(&self->lock);
  self->busy = 0;
  if (atomic_load(&self->problem) == 0) {
    if (problem != 0) atomic_store(&self->problem, problem);
    else atomic_store(&self->synced, number);
  }
  int waiting = self->waiting, count = due(self, ringing);
  if (is_over(self, self->asked)) pthread_mutex_unlock(&self->lock);
  else thread_wake(&self->thread, &self->lock);
  if (waiting) pthread_cond_broadcast(&self->ended);
  ring(ringing, count);
  pthread_mutex_lock(&self->lock);
}

static double now_s(clockid_t clock) {
  struct timespec now;
  clock_gettime(clock, &now);
  return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static double after(double seconds) { return now_s(CLOCK_MONOTONIC) + seconds; }

/* Wait for `ended`, and return 0 if the monotonic time `ends` came first. */
static int await_end(Syncs *self, double ends) {
#ifndef FAUNA_LINUX /* on macOS, a condition variable cannot have another clock */
  ends += now_s(CLOCK_REALTIME) - after(0);
#endif
  struct timespec until = {.tv_sec = (time_t)ends, .tv_nsec = (long)((ends - (double)(time_t)ends) * 1e9)};
  return pthread_cond_timedwait(&self->ended, &self->lock, &until) != ETIMEDOUT;
}

static int has_group(Syncs *self) {
  return self->asked >= atomic_load(&self->synced) + self->group;
}

/* Wait until a group of commits is ready, but not beyond `ends`. Requires the lock, which is released meanwhile. */
static void await_group(Syncs *self, double ends) {
  self->pausing = 1;
  while (!has_group(self) && !self->closed && await_end(self, ends)) continue;
  self->pausing = 0;
}

static void *run(void *given) {
  Syncs *self = given;
  double pause_ends = 0;
  pthread_mutex_lock(&self->lock);
  while (!self->closed) {
    if (!self->busy && !is_over(self, self->asked)) {
      if (!has_group(self) && after(0) < pause_ends) {
        await_group(self, pause_ends);
        continue;
      }
      sync_log(self);
      pause_ends = after(PAUSE_S);
      continue;
    }
    int ringing[NOTIFIERS_MAX], count = due(self, ringing); /* some are due if a checkpoint has failed meanwhile */
    if (count == 0) {
      thread_sleep(&self->thread, &self->lock);
      continue;
    }
    pthread_mutex_unlock(&self->lock);
    ring(ringing, count);
    pthread_mutex_lock(&self->lock);
  }
  pthread_mutex_unlock(&self->lock);
  return NULL;
}

/* Wait for a commit, and return whether it was over in time. Called without the GIL. */
static int wait_for(Syncs *self, uint64_t number, uint64_t latest, double seconds) {
  double ends = 0;
  int expired = 0, timed = 0;
  pthread_mutex_lock(&self->lock);
  if (self->named < latest) self->named = latest;
  while (!is_over(self, number) && !expired) {
    if (!self->busy) {
      if (self->closed) atomic_store(&self->problem, EBADF);
      else sync_log(self);
      continue;
    }
    if (!timed) ends = after(seconds), timed = 1;
    self->waiting++;
    expired = !await_end(self, ends);
    self->waiting--;
  }
  pthread_mutex_unlock(&self->lock);
  return is_over(self, number);
}

/* Called without the GIL. */
static void end(Syncs *self) {
  pthread_mutex_lock(&self->lock);
  self->closed = 1;
  while (self->busy) {
    self->waiting++;
    pthread_cond_wait(&self->ended, &self->lock);
    self->waiting--;
  }
  thread_end(&self->thread, &self->lock);
}

static int Syncs_init(PyObject *object, PyObject *arguments, PyObject *named) {
  Syncs *self = (Syncs *)object;
  int descriptor;
  if (named != NULL || !PyArg_ParseTuple(arguments, "i", &descriptor)) {
    if (!PyErr_Occurred()) PyErr_SetString(PyExc_TypeError, "Syncs takes no named arguments");
    return -1;
  }
  pthread_condattr_t clock;
  if (self->made || pthread_condattr_init(&clock) != 0) {
    PyErr_SetString(PyExc_RuntimeError, "Syncs is already initialized, or memory ran out");
    return -1;
  }
#ifdef FAUNA_LINUX
  pthread_condattr_setclock(&clock, CLOCK_MONOTONIC);
#endif
  pthread_mutex_init(&self->lock, NULL); /* none of these fails with valid attributes */
  thread_init(&self->thread);
  pthread_cond_init(&self->ended, &clock);
  pthread_condattr_destroy(&clock);
  self->descriptor = descriptor;
  self->forks = forks;
  self->made = 1;
  return 0;
}

static void Syncs_dealloc(PyObject *object) {
  Syncs *self = (Syncs *)object;
  PyTypeObject *type = Py_TYPE(object);
  if (self->made && self->forks == forks) {
    if (!self->closed) end(self); /* the thread does not need the GIL to end */
    thread_destroy(&self->thread);
    pthread_cond_destroy(&self->ended);
    pthread_mutex_destroy(&self->lock);
  }
  for (int i = 0; i < NOTIFIERS_MAX; i++) Py_XDECREF((PyObject *)self->listeners[i].notifier);
  PyObject_Free(object);
  Py_DECREF(type);
}

static PyObject *Syncs_close(PyObject *object, PyObject *nothing) {
  (void)nothing;
  Syncs *self = (Syncs *)object;
  if (self->made && self->forks == forks) {
    Py_BEGIN_ALLOW_THREADS
    end(self);
    Py_END_ALLOW_THREADS
  }
  Py_RETURN_NONE;
}

/* Parse a commit number. Return -1 with an exception set if it is invalid. */
static int read_number(PyObject *given, uint64_t *number) {
  *number = PyLong_AsUnsignedLongLong(given);
  return *number == (uint64_t)-1 && PyErr_Occurred() ? -1 : 0;
}

/* Parse the numbers of a commit and of the latest commit, up to which the sync extends. */
static int read_numbers(PyObject *const *given, uint64_t *number, uint64_t *latest) {
  if (read_number(given[0], number) < 0 || read_number(given[1], latest) < 0) return -1;
  if (*latest < *number) *latest = *number;
  return 0;
}

static int is_usable(Syncs *self) {
  if (self->made && self->forks == forks) return 1;
  PyErr_SetString(PyExc_RuntimeError, "the log was opened by another process, or not at all");
  return 0;
}

/* wait(number, latest, timeout_s) */
static PyObject *Syncs_wait(PyObject *object, PyObject *const *given, Py_ssize_t count) {
  Syncs *self = (Syncs *)object;
  uint64_t number, latest;
  if (count != 3) {
    PyErr_SetString(PyExc_TypeError, "wait(number, latest, timeout_s)");
    return NULL;
  }
  double left = given[2] == Py_None ? -1 : PyFloat_AsDouble(given[2]);
  if (PyErr_Occurred() || read_numbers(given, &number, &latest) < 0) return NULL;
  int forever = given[2] == Py_None, is_done = is_over(self, number);
  if (!is_done && !is_usable(self)) return NULL;
  while (!is_done) {
    double now = forever || left > LOOKED_AT_SIGNALS_S ? LOOKED_AT_SIGNALS_S : left > 0 ? left : 0;
    Py_BEGIN_ALLOW_THREADS
    is_done = wait_for(self, number, latest, now);
    Py_END_ALLOW_THREADS
    if (PyErr_CheckSignals() < 0) return NULL;
    left -= now;
    if (!forever && left <= 0) break;
  }
  return PyBool_FromLong(is_done);
}

/* ask(number, latest, notifier) */
static PyObject *Syncs_ask(PyObject *object, PyObject *const *given, Py_ssize_t count) {
  Syncs *self = (Syncs *)object;
  uint64_t number, latest;
  if (count != 3 || Py_TYPE(given[2]) != NotifierType) {
    PyErr_SetString(PyExc_TypeError, "ask(number, latest, notifier)");
    return NULL;
  }
  if (read_numbers(given, &number, &latest) < 0) return NULL;
  if (is_over(self, number)) Py_RETURN_FALSE;
  if (!is_usable(self)) return NULL;
  pthread_mutex_lock(&self->lock);
  int place = 0, asked = 0;
  while (place < NOTIFIERS_MAX && self->listeners[place].notifier != NULL && (PyObject *)self->listeners[place].notifier != given[2]) place++;
  if (place < NOTIFIERS_MAX && !self->closed && !is_over(self, number) && thread_runs(&self->thread, run, self)) {
    Listener *listener = &self->listeners[place];
    if (listener->notifier == NULL) listener->notifier = (Notifier *)Py_NewRef(given[2]);
    if (listener->asked < number) listener->asked = number;
    if (self->named < latest) self->named = latest;
    if (self->asked < number) self->asked = number;
    self->group = listener->notifier->group;
    if (self->pausing && has_group(self)) pthread_cond_broadcast(&self->ended);
    thread_keep_apart(&self->thread);
    asked = 1;
  }
  if (asked && !self->busy) thread_wake(&self->thread, &self->lock);
  else pthread_mutex_unlock(&self->lock); /* the running sync wakes the thread */
  return PyBool_FromLong(asked);
}

static PyObject *Syncs_is_over(PyObject *object, PyObject *given) {
  uint64_t number;
  if (read_number(given, &number) < 0) return NULL;
  return PyBool_FromLong(is_over((Syncs *)object, number));
}

static PyObject *Syncs_fail(PyObject *object, PyObject *nothing) {
  (void)nothing;
  int none = 0;
  atomic_compare_exchange_strong(&((Syncs *)object)->problem, &none, EIO);
  Py_RETURN_NONE;
}

static PyObject *Syncs_synced(PyObject *object, void *nothing) {
  (void)nothing;
  return PyLong_FromUnsignedLongLong(atomic_load(&((Syncs *)object)->synced));
}

static PyObject *Syncs_times(PyObject *object, void *nothing) {
  (void)nothing;
  return PyLong_FromUnsignedLongLong(atomic_load(&((Syncs *)object)->times));
}

static PyObject *Syncs_problem(PyObject *object, void *nothing) {
  (void)nothing;
  return PyLong_FromLong(atomic_load(&((Syncs *)object)->problem));
}

static PyMethodDef Syncs_methods[] = {
    {"wait", (PyCFunction)(void (*)(void))Syncs_wait, METH_FASTCALL, "Wait until a commit is durable or has failed. Return False on timeout."},
    {"ask", (PyCFunction)(void (*)(void))Syncs_ask, METH_FASTCALL, "Signal a notifier when a commit is over. Return False if it already is, or on failure."},
    {"is_over", Syncs_is_over, METH_O, "Return whether a commit is durable or its sync has failed."},
    {"fail", Syncs_fail, METH_NOARGS, "Record that the state on disk is unknown."},
    {"close", Syncs_close, METH_NOARGS, "Stop syncing, so that the descriptor can be closed."},
    {NULL, NULL, 0, NULL},
};
static PyGetSetDef Syncs_values[] = {
    {"synced", Syncs_synced, NULL, "The latest commit that is on disk.", NULL},
    {"times", Syncs_times, NULL, "How often the log was synced.", NULL},
    {"problem", Syncs_problem, NULL, "The errno of a failed sync, or 0.", NULL},
    {NULL, NULL, NULL, NULL, NULL},
};
static PyType_Slot Syncs_slots[] = {
    {Py_tp_init, Syncs_init},       {Py_tp_dealloc, Syncs_dealloc}, {Py_tp_new, PyType_GenericNew},
    {Py_tp_methods, Syncs_methods}, {Py_tp_getset, Syncs_values},   {0, NULL},
};
static PyType_Spec Syncs_spec = {"fauna.native.library.Syncs", sizeof(Syncs), 0, Py_TPFLAGS_DEFAULT, Syncs_slots};

int add_syncs(PyObject *module) {
  if (pthread_atfork(NULL, NULL, count_fork) != 0) {
    PyErr_NoMemory();
    return -1;
  }
  NotifierType = (PyTypeObject *)PyType_FromSpec(&Notifier_spec);
  if (NotifierType == NULL || PyModule_AddObjectRef(module, "Notifier", (PyObject *)NotifierType) < 0) return -1;
  SyncsType = (PyTypeObject *)PyType_FromSpec(&Syncs_spec);
  return SyncsType == NULL ? -1 : PyModule_AddObjectRef(module, "Syncs", (PyObject *)SyncsType);
}
