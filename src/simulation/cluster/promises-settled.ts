/**
 * Waits until the microtask queue is empty, that is, for the next task. Nothing in a simulation
 * waits for real I/O.
 */

/**
 * How many tasks are queued at once. A turn of the event loop costs more than most events of a
 * simulation, so this many events share one turn.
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
 * Returns a function that resolves in the next task, and that queues `count` tasks at a time. All
 * promises settle between two tasks of one turn too.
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
