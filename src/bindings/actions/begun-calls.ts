/**
 * The calls that one run of `decide` or `apply` has begun. The run waits for those that the app has
 * not awaited, and fails with any of them.
 */
export class BegunCalls {
  readonly #calls: Promise<unknown>[] = []
  #failed: Promise<never> | undefined

  /**
   * After a failure, all later calls fail with it. A failed `update` may have been stored, and an
   * app that caught the error and called again would make a second step of it.
   */
  add<Result>(begin: () => Promise<Result>): Promise<Result> {
    if (this.#failed !== undefined) return this.#failed
    const call = begin()
    call.catch(() => void (this.#failed ??= call as Promise<never>))
    this.#calls.push(call)
    return call
  }

  async ended(): Promise<void> {
    await Promise.all(this.#calls)
  }
}
