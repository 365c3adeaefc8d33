/**
 * Bounds the open downloads of each reader. One beyond the bound waits for its turn, because a page
 * asks for all its pictures at once, and an `<img>` never tries again.
 *
 * A program that packs an album may ask for all files before it reads the first. It would wait for
 * itself, so it is refused once all its open downloads stand still.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { Refusal } from '../../http/failures.ts'

/** Who downloads. All who fetch public files without a login are `undefined`. */
export type Reader = string | undefined

export interface Turn {
  /** Call it when the client has read a part. */
  readonly moved: () => void
  /** Call it once. */
  readonly end: () => void
}

interface Line {
  open: number
  movedAtMs: number
  /** In the order of their arrival. */
  readonly waiting: Set<() => void>
}

const bounds = {
  ofUser: { open: 128, waiting: 2048 },
  ofPublic: { open: 1024, waiting: 16_384 }
} as const

const standstillMsMax = 5000
/** A browser reads what these elements have asked for, however slow its link is. */
const elements = ['image', 'audio', 'video']

export class DownloadTurns {
  readonly #lines = new Map<Reader, Line>()
  readonly #standstillMs: number

  /** After `silenceMs`, a download that stands still is broken off. */
  constructor(silenceMs: number) {
    this.#standstillMs = Math.min(standstillMsMax, silenceMs / 2)
  }

  async take(reader: Reader, request: Request): Promise<Turn> {
    const most = reader === undefined ? bounds.ofPublic : bounds.ofUser
    const line = this.#lines.get(reader) ?? { open: 0, movedAtMs: 0, waiting: new Set() }
    this.#lines.set(reader, line)
    if (line.open < most.open) line.open += 1
    else if (line.waiting.size < most.waiting) await this.#waitIn(line, request)
    else throw overloaded(`${most.open} downloads are open, and ${most.waiting} wait.`)
    const moved = (): void => void (line.movedAtMs = performance.now())
    const end = (): void => {
      const [next] = line.waiting
      if (next !== undefined) next()
      else if (--line.open === 0) this.#lines.delete(reader)
    }
    moved()
    return { moved, end }
  }

  #waitIn(line: Line, { signal, headers }: Request): Promise<void> {
    return new Promise((resolve, reject) => {
      let timer: ReturnType<typeof setTimeout> | undefined
      const stop = (): void => {
        line.waiting.delete(begin)
        signal.removeEventListener('abort', leave)
        clearTimeout(timer)
      }
      const begin = (): void => (stop(), resolve())
      const leave = (): void => (
        stop(),
        reject(new StoreError('ERR_ABORTED', 'The client has left.'))
      )
      const watch = (): void => {
        const leftMs = line.movedAtMs + this.#standstillMs - performance.now()
        if (leftMs > 0) return void (timer = setTimeout(watch, leftMs))
        stop()
        reject(overloaded(`${line.open} downloads are open, and none of them is being read.`))
      }
      if (signal.aborted) return leave()
      line.waiting.add(begin)
      signal.addEventListener('abort', leave)
      if (!elements.includes(headers.get('sec-fetch-dest') ?? ''))
        timer = setTimeout(watch, this.#standstillMs)
    })
  }
}

const overloaded = (why: string): Refusal =>
  new Refusal(429, 'ERR_OVERLOADED', `${why} Try again later.`, { 'retry-after': '1' })
