/**
 * Lets all promises settle between two events of a simulation. The store's code uses promises, so
 * an event is over only when the microtask queue is empty. JavaScript has no call for that, but the
 * queue is always empty when the event loop begins its next *task*. So this waits for a task. That
 * is enough, because nothing in a simulation waits for real I/O.
 */

/**
 * How many tasks are queued at once on Node.js. One *turn* of its event loop runs all tasks that
 * `setImmediate` has queued, and costs more than most events of a simulation. So this many events
 * share one turn.
 */
const tasksPerTurn = 64

/** Resolves in the next task. */
export const promisesSettled: () => Promise<void> = nextTask()

function nextTask(): () => Promise<void> {
  /* oxlint-disable no-restricted-globals -- only here a simulation knows of the real event loop */
  if (typeof setImmediate === 'function')
    return queued(tasksPerTurn, task => void setImmediate(task))
  /* oxlint-enable no-restricted-globals */
  const { port1, port2 } = new MessageChannel()
  const tasks: (() => void)[] = []
  port2.addEventListener('message', () => tasks.shift()?.())
  port2.start()
  return queued(1, task => {
    tasks.push(task)
    port1.postMessage(undefined)
  })
}

/**
 * Returns a function that resolves in the next task. It queues `count` tasks at a time, and each
 * task wakes the oldest waiter, if there is one. The runtime empties the microtask queue after each
 * task, also within one turn, so a caller who waits again can use the next task of that batch.
 */
function queued(count: number, queueTask: (task: () => void) => void): () => Promise<void> {
  const waiting: (() => void)[] = []
  let tasks = 0
  const run = (): void => {
    tasks -= 1
    waiting.shift()?.()
  }
  return () =>
    new Promise(resolve => {
      waiting.push(resolve)
      if (tasks >= waiting.length) return
      tasks += count
      for (let task = 0; task < count; task++) queueTask(run)
    })
}
