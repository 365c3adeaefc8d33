/**
 * Coroutines: a *task* is background work that takes many steps, written from top to bottom as a
 * generator.
 *
 * `yield*` marks each place where other steps can run and change the peer's state. Unlike a
 * promise, a task resumes inside the step that ends its wait, so a run stays synchronous and
 * deterministic.
 */

/** What a task yields: a function that begins some work, and later calls `resume` or `fail`. */
type Wait = (resume: (value: unknown) => void, fail: (error: unknown) => void) => void
export type Task<Result = void> = Generator<Wait, Result, unknown>

/** Waits for a callback, which must be called once: at once, or in a later step. */
export function* wait<Value = void>(
  start: (resume: (value: Value) => void, fail: (error: unknown) => void) => void
): Task<Value> {
  return (yield start) as Value
}

/**
 * Starts a task, and returns at its first wait that does not end at once. `done` gets the result.
 * Once `isStopped` returns true, the task is not resumed any more, and only its `finally` blocks
 * run.
 */
export function spawn<Result>(
  task: Task<Result>,
  done?: (result: Result) => void,
  isStopped?: () => boolean
): void {
  // This is a trampoline. `resume` and `fail` queue a continuation of the task. The loop runs it up
  // to the task's next wait, and then starts that wait. If the wait ends at once, its `resume` only
  // queues the next continuation for the loop that is running, so the stack does not grow.
  const continuations: (() => IteratorResult<Wait, Result>)[] = []
  let isInLoop = false
  const advance = (continuation: (typeof continuations)[number]): void => {
    continuations.push(continuation)
    if (isInLoop) return
    isInLoop = true
    while (continuations.length > 0) {
      const next = isStopped?.() === true ? undefined : continuations.pop()?.()
      if (next === undefined || isStopped?.() === true) return void task.return(undefined as Result)
      if (next.done === true) return done?.(next.value)
      try {
        next.value(resume, fail)
      } catch (error) {
        fail(error)
      }
    }
    isInLoop = false
  }
  const resume = (value: unknown): void => advance(() => task.next(value))
  const fail = (error: unknown): void => advance(() => task.throw(error))
  resume(undefined)
}

/**
 * Runs a task for each item, side by side. The results are in the order of the items. An error of
 * one is thrown in the parent.
 */
export function all<Item, Result>(
  items: readonly Item[],
  task: (item: Item) => Task<Result>
): Task<Result[]> {
  return wait((resume, fail) => {
    const results: Result[] = []
    let open = items.length
    function* run(item: Item, index: number): Task {
      try {
        results[index] = yield* task(item)
      } catch (error) {
        return fail(error)
      }
      if (--open === 0) resume(results)
    }
    if (open === 0) resume(results)
    for (const [index, item] of items.entries()) spawn(run(item, index))
  })
}

/** Bounds how many tasks do something at the same time. The others wait in order. */
export class Semaphore {
  readonly #waiting: (() => void)[] = []
  #free: number
  #isAdmitting = false

  constructor(permits: number) {
    this.#free = permits
  }

  *run<Result>(task: Task<Result>): Task<Result> {
    const permit = { isHeld: false }
    try {
      yield* wait(resume => {
        this.#waiting.push(() => {
          permit.isHeld = true
          resume()
        })
        this.#admit()
      })
      return yield* task
    } finally {
      if (permit.isHeld) this.#free += 1
      this.#admit()
    }
  }

  /**
   * Gives the free permits to waiting tasks. It is a loop and not a recursion, because an admitted
   * task may end at once and admit the next.
   */
  #admit(): void {
    if (this.#isAdmitting) return
    this.#isAdmitting = true
    try {
      while (this.#free > 0 && this.#waiting.length > 0) {
        this.#free -= 1
        this.#waiting.shift()?.()
      }
    } finally {
      this.#isAdmitting = false
    }
  }
}
