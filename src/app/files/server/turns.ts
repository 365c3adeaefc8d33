/**
 * The requests that change one file take turns. A new one ends the body of the one before it,
 * because a device whose link has dropped is back long before the server notices the drop.
 */
interface Turn {
  readonly overtaken: AbortController
  readonly ended: Promise<unknown>
}

export class Turns {
  readonly #last = new Map<string, Turn>()

  run<Result>(path: string, work: (overtaken: AbortSignal) => Promise<Result>): Promise<Result> {
    const [before, overtaken] = [this.#last.get(path), new AbortController()]
    before?.overtaken.abort()
    const result = (before?.ended ?? Promise.resolve()).then(() => work(overtaken.signal))
    const end = (): unknown => this.#last.get(path) === turn && this.#last.delete(path)
    const turn: Turn = { overtaken, ended: result.then(end, end) }
    this.#last.set(path, turn)
    return result
  }
}
