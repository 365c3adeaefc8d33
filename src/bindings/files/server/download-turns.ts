/**
 * Bounds the open downloads of each reader. One beyond the bound waits for its turn, because a page
 * asks for all its pictures at once, and an `<img>` never tries again.
 */
import { StoreError } from '../../../core/errors.ts'
import { Refusal } from '../../http/failures.ts'

/** Who downloads. All who fetch public files without a login are `undefined`. */
export type Reader = string | undefined

interface Line {
  open: number
  /** In the order of their arrival. */
  readonly waiting: Set<() => void>
}

const bounds = {
  ofUser: { open: 128, waiting: 2048 },
  ofPublic: { open: 1024, waiting: 16_384 }
} as const

export class DownloadTurns {
  readonly #lines = new Map<Reader, Line>()

  /** Resolves to the function that ends the turn. Call that once. */
  async take(reader: Reader, left: AbortSignal): Promise<() => void> {
    const most = reader === undefined ? bounds.ofPublic : bounds.ofUser
    const line = this.#lines.get(reader) ?? { open: 0, waiting: new Set() }
    this.#lines.set(reader, line)
    if (line.open < most.open) line.open += 1
    else if (line.waiting.size < most.waiting) await waitIn(line, left)
    else {
      const message = `${most.open} downloads are open, and ${most.waiting} wait. Try again later.`
      throw new Refusal(429, 'ERR_OVERLOADED', message, { 'retry-after': '1' })
    }
    return () => {
      const [next] = line.waiting
      if (next !== undefined) next()
      else if (--line.open === 0) this.#lines.delete(reader)
    }
  }
}

function waitIn({ waiting }: Line, left: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const begin = (): void => {
      waiting.delete(begin)
      left.removeEventListener('abort', leave)
      resolve()
    }
    const leave = (): void => {
      waiting.delete(begin)
      reject(new StoreError('ERR_ABORTED', 'The client has left.'))
    }
    if (left.aborted) return leave()
    waiting.add(begin)
    left.addEventListener('abort', leave)
  })
}
