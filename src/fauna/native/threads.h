/* A thread of our own, which never takes Python's lock: started when it is first needed, asleep while it has nothing to do.
   Its owner has a lock, with which all of these but `thread_init` and `thread_destroy` are called. */
#ifndef FAUNA_THREADS_H
#define FAUNA_THREADS_H

#include "module.h"

#include <pthread.h>
#include <semaphore.h>
#include <signal.h>

typedef struct {
  pthread_t id;
  sem_t wanted; /* it has something to do.  A condition would cost it one more call of the system. */
  int running, idle;
} Thread;

static inline void thread_init(Thread *self) { sem_init(&self->wanted, 0, 0); /* on Linux it does not fail */ }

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

/* Give the lock back and wait for the thread, which has been told to end. */
static inline void thread_end(Thread *self, pthread_mutex_t *lock) {
  int running = self->running;
  self->running = 0;
  thread_wake(self, lock);
  if (running) pthread_join(self->id, NULL);
}

#endif
