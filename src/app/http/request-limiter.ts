/**
 * Rate limits and concurrency limits of the HTTP handler. It enforces the rates of each login, and
 * limits open requests and buffered bytes, for each user and for all together.
 */
import { LeakyBucket } from '../../dynamo/core/leaky-bucket.ts'
import { Counts } from '../../dynamo/core/containers/counts.ts'
import { requestsPerSecondDefault, writtenBytesPerSecondDefault } from '../../dynamo/core/limits.ts'
import type { Limits } from '../../dynamo/core/members/ticket.ts'
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import { HttpError } from './failures.ts'

/** Requests that one user, and that all users, may have under way. Streams are counted apart. */
export const requestsAtOnceMax = { ofUser: 128, ofAll: 1024 } as const
/** Bytes of bodies and answers that one user, and that all users, may have in flight. */
export const heldBytesMax = { ofUser: 128 * 1024 * 1024, ofAll: 256 * 1024 * 1024 } as const
/** A request that holds no more than this is never refused for its bytes. */
export const smallBytesMax: number = 64 * 1024
const streamsOfUserDefault = 64
/** The number of users whose rates are remembered. */
const usersMax = 65_536

export interface User {
  readonly user: string
  readonly limits: Partial<Limits>
}

/** One request that was admitted. */
export interface Admission {
  /**
   * Counts further work of the request. It is never refused, but it uses up the user's rate, so her
   * later requests may be.
   */
  charge(requests: number, writtenBytes: number): void
  /**
   * Sets how many bytes the request holds now. Throws `ERR_OVERLOADED` if that takes it past {@link
   * smallBytesMax} while the user or the server is at the memory limit. A request that is already
   * past that size may grow further, so that no answer breaks off midway.
   */
  hold(bytes: number): void
  /** True while it holds no more than {@link smallBytesMax}. */
  isSmall(): boolean
  /** False while the user, or all users together, hold as many bytes as they may. */
  hasCapacity(): boolean
  /** Stops counting the request as open, and releases its bytes. It may be called twice. */
  end(): void
}

export class RequestLimiter {
  readonly #streamsMax: number
  readonly #rates = new RecentMap<
    string,
    { readonly requests: LeakyBucket; readonly bytes: LeakyBucket }
  >(usersMax)
  readonly #requests = new ConcurrencyLimit('requests under way')
  readonly #streams = new ConcurrencyLimit('open streams')
  readonly #bytesOfUsers = new Counts<string>()
  #bytesOfAll = 0

  constructor(streamsMax: number) {
    this.#streamsMax = streamsMax
  }

  /**
   * Throws `ERR_OVERLOADED`: with 429 if the user is past a limit, and with 503 if the server is.
   */
  admit({ user, limits }: User, kind: 'read' | 'write' | 'stream'): Admission {
    const {
      requestsPerSecond = requestsPerSecondDefault,
      writtenBytesPerSecond = writtenBytesPerSecondDefault
    } = limits
    const rates = this.#rates.get(user) ?? { requests: new LeakyBucket(), bytes: new LeakyBucket() }
    this.#rates.set(user, rates)
    const nowMs = performance.now()
    const waitMs = Math.max(
      rates.requests.waitMs(nowMs, requestsPerSecond),
      kind === 'write' ? rates.bytes.waitMs(nowMs, writtenBytesPerSecond) : 0
    )
    if (waitMs > 0)
      throw overloaded(429, 'This login is past its rate of requests or of written bytes.', waitMs)
    rates.requests.use(1)
    const free =
      kind === 'stream'
        ? this.#streams.acquire(user, limits.watches ?? streamsOfUserDefault, this.#streamsMax)
        : this.#requests.acquire(user, requestsAtOnceMax.ofUser, requestsAtOnceMax.ofAll)
    const charge = (requests: number, writtenBytes: number): void => {
      rates.requests.use(requests)
      rates.bytes.use(writtenBytes)
    }
    let heldBytes = 0
    let hasEnded = false
    const hasCapacity = (): boolean => !this.#isFull(user) && this.#bytesOfAll < heldBytesMax.ofAll
    const isSmall = (): boolean => heldBytes <= smallBytesMax
    const hold = (bytes: number): void => {
      if (hasEnded) return
      if (isSmall() && bytes > smallBytesMax && !hasCapacity()) throw this.#memoryLimitError(user)
      this.#bytesOfUsers.add(user, bytes - heldBytes)
      this.#bytesOfAll += bytes - heldBytes
      heldBytes = bytes
    }
    const end = (): void => {
      hold(0)
      hasEnded = true
      free()
    }
    return { charge, hold, isSmall, hasCapacity, end }
  }

  #isFull(user: string): boolean {
    return (this.#bytesOfUsers.get(user) ?? 0) >= heldBytesMax.ofUser
  }

  #memoryLimitError(user: string): HttpError {
    return this.#isFull(user)
      ? overloaded(
          429,
          `This login has ${heldBytesMax.ofUser} bytes of bodies and answers on their way, ` +
            'and may have no more.'
        )
      : overloaded(
          503,
          'The server has as many bytes of bodies and answers on their way as it takes.'
        )
  }
}

class ConcurrencyLimit {
  readonly #what: string
  readonly #ofUsers = new Counts<string>()
  #inUse = 0

  constructor(what: string) {
    this.#what = what
  }

  /** Counts one more open request or stream, and returns the function that takes that back. */
  acquire(user: string, ofUserMax: number, ofAllMax: number): () => void {
    if ((this.#ofUsers.get(user) ?? 0) >= ofUserMax)
      throw overloaded(429, `This login has ${ofUserMax} ${this.#what}, and may have no more.`)
    if (this.#inUse >= ofAllMax)
      throw overloaded(503, `The server has as many ${this.#what} as it takes.`)
    let isAcquired = true
    this.#count(user, 1)
    return () => {
      if (isAcquired) this.#count(user, -1)
      isAcquired = false
    }
  }

  #count(user: string, change: number): void {
    this.#ofUsers.add(user, change)
    this.#inUse += change
  }
}

export function overloaded(status: number, why: string, waitMs = 1000): HttpError {
  return new HttpError(status, 'ERR_OVERLOADED', `${why} Try again later.`, {
    'retry-after': String(Math.ceil(waitMs / 1000))
  })
}
