/* A helper thread that never takes the GIL. It starts on first use and sleeps while idle. Unless stated otherwise, all
   functions but `thread_init` and `thread_destroy` require the owner's lock. */
#ifndef FAUNA_THREADS_H
#define FAUNA_THREADS_H

#include "module.h"

#include <pthread.h>
#include <sched.h> /* Python.h has asked for GNU's functions */
#include <semaphore.h>
#include <signal.h>

typedef struct {
  pthread_t id;
#ifdef FAUNA_LINUX
  sem_t wanted; /* signals work; a condition variable would cost one more system call */
#else
  pthread_cond_t wanted; /* macOS has no unnamed semaphores */
#endif
  int running, idle;
  int not_on; /* the processor on which its event loop was seen last; -1: not seen */
} Thread;

/* Start the thread if necessary. Return 0 if it cannot be started. */
static inline int thread_runs(Thread *self, void *(*run)(void *), void *given) {
  if (self->running) return 1;
  sigset_t all, before; /* signals are for Python's threads */
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  self->running = pthread_create(&self->id, NULL, run, given) == 0;
  pthread_sigmask(SIG_SETMASK, &before, NULL);
  return self->running;
}

#ifdef FAUNA_LINUX

static inline void thread_init(Thread *self) {
  sem_init(&self->wanted, 0, 0); /* on Linux it does not fail */
  self->not_on = -1;
}

static inline void thread_destroy(Thread *self) { sem_destroy(&self->wanted); }

/* Called by the thread itself. The lock is released while it sleeps. */
static inline void thread_sleep(Thread *self, pthread_mutex_t *lock) {
  self->idle = 1;
  pthread_mutex_unlock(lock);
  while (sem_wait(&self->wanted) != 0) continue; /* a signal */
  pthread_mutex_lock(lock);
}

static inline void thread_signal(Thread *self) { sem_post(&self->wanted); }

/* Restrict the thread to the event loop's processors except the current one. Linux tends to run a thread on its waker's
   processor, where it takes time from the loop while another processor is idle. The event loop calls this, and may have
   released the lock if nothing else can end the thread. */
static inline void thread_keep_apart(Thread *self) {
  int processor = sched_getcpu();
  cpu_set_t others;
  if (processor < 0 || processor == self->not_on) return;
  self->not_on = processor;
  if (processor >= CPU_SETSIZE || sched_getaffinity(0, sizeof others, &others) != 0) return;
  CPU_CLR(processor, &others);
  pthread_setaffinity_np(self->id, sizeof others, &others); /* fails harmlessly if no processor is left */
}

#else

static inline void thread_init(Thread *self) { pthread_cond_init(&self->wanted, NULL); }

static inline void thread_destroy(Thread *self) { pthread_cond_destroy(&self->wanted); }

static inline void thread_sleep(Thread *self, pthread_mutex_t *lock) {
  self->idle = 1;
  while (self->idle) pthread_cond_wait(&self->wanted, lock);
}

static inline void thread_signal(Thread *self) { pthread_cond_signal(&self->wanted); }

static inline void thread_keep_apart(Thread *self) { (void)self; }

#endif

/* Release the lock and then wake the thread. In the other order it would have to wait for the lock. */
static inline void thread_wake(Thread *self, pthread_mutex_t *lock) {
  int idle = self->idle;
  self->idle = 0; /* it is waking up, so no second wake-up is needed */
  pthread_mutex_unlock(lock);
  if (idle) thread_signal(self);
}

/* Release the lock and join the thread, which has been told to end. */
static inline void thread_end(Thread *self, pthread_mutex_t *lock) {
  int running = self->running;
  self->running = 0;
  thread_wake(self, lock);
  if (running) pthread_join(self->id, NULL);
}

#endif
