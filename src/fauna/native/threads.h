/* A thread of our own, which never takes Python's lock: started when it is first needed, asleep while it has nothing to do.
   Its owner has a lock, with which all of these are called that do not say otherwise, but `thread_init` and `thread_destroy`. */
#ifndef FAUNA_THREADS_H
#define FAUNA_THREADS_H

#include "module.h"

#include <pthread.h>
#include <sched.h> /* Python.h has asked for GNU's functions */
#include <semaphore.h>
#include <signal.h>

typedef struct {
  pthread_t id;
  sem_t wanted; /* it has something to do.  A condition would cost it one more call of the system. */
  int running, idle;
  int not_on; /* the processor on which its event loop was seen last; -1: not seen */
} Thread;

static inline void thread_init(Thread *self) {
  sem_init(&self->wanted, 0, 0); /* on Linux it does not fail */
  self->not_on = -1;
}

static inline void thread_destroy(Thread *self) { sem_destroy(&self->wanted); }

/* 0: it cannot be started. */
static inline int thread_runs(Thread *self, void *(*run)(void *), void *given) {
  if (self->running) return 1;
  sigset_t all, before; /* signals are for Python's threads */
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  self->running = pthread_create(&self->id, NULL, run, given) == 0;
  pthread_sigmask(SIG_SETMASK, &before, NULL);
  return self->running;
}

/* By the thread itself; the lock is free meanwhile. */
static inline void thread_sleep(Thread *self, pthread_mutex_t *lock) {
  self->idle = 1;
  pthread_mutex_unlock(lock);
  while (sem_wait(&self->wanted) != 0) continue; /* a signal */
  pthread_mutex_lock(lock);
}

/* Give the lock back and wake the thread if it sleeps: in this order, or it would have to wait for the lock. */
static inline void thread_wake(Thread *self, pthread_mutex_t *lock) {
  int idle = self->idle;
  self->idle = 0; /* it is on its way: nobody need call it again */
  pthread_mutex_unlock(lock);
  if (idle) sem_post(&self->wanted);
}

/* By an event loop, which may have given the lock back if nobody else ends the thread: that may run wherever the loop may, but where
   the loop is.  Linux tends to put a thread on the processor of who wakes it, where it takes the loop's time while another is idle. */
static inline void thread_keep_apart(Thread *self) {
  int processor = sched_getcpu();
  cpu_set_t others;
  if (processor < 0 || processor == self->not_on) return;
  self->not_on = processor;
  if (processor >= CPU_SETSIZE || sched_getaffinity(0, sizeof others, &others) != 0) return;
  CPU_CLR(processor, &others);
  pthread_setaffinity_np(self->id, sizeof others, &others); /* refused when none is left: it stays as it is */
}

/* Give the lock back and wait for the thread, which has been told to end. */
static inline void thread_end(Thread *self, pthread_mutex_t *lock) {
  int running = self->running;
  self->running = 0;
  thread_wake(self, lock);
  if (running) pthread_join(self->id, NULL);
}

#endif
