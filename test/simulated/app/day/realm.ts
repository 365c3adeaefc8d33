/**
 * The global objects of one simulated program, such as a page. Bindings and apps call `setTimeout`,
 * `Date.now` and `fetch` as they always do, and get those of the program that runs them. Code
 * outside any realm, such as the test runner, keeps the real ones.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import type { Prng } from '../../../../src/dynamo/core/prng.ts'
import type { Clock } from '../../../../src/dynamo/ports/clock.ts'

const realms = new AsyncLocalStorage<Realm | undefined>()

const globalNames = [
  'setTimeout',
  'clearTimeout',
  'fetch',
  'localStorage',
  'navigator',
  'BroadcastChannel',
  'addEventListener',
  'removeEventListener'
] as const

export interface Realm {
  readonly clock: Omit<Clock, 'schedule'>
  readonly random: Prng
  readonly globals: Partial<Record<(typeof globalNames)[number], unknown>>
  /** Runs work that takes real time, and gives its result at a moment that the seed decides. */
  readonly outside?: <Result>(work: () => Promise<Result>) => Promise<Result>
}

export function inRealm<Result>(realm: Realm | undefined, act: () => Result): Result {
  return realms.run(realm, act)
}

export function timersOf(schedule: Clock['schedule']): Realm['globals'] {
  return {
    setTimeout: (act: () => void, delayMs = 0) => ({ cancel: schedule(delayMs, act), unref() {} }),
    clearTimeout: (timer?: { cancel(): void }) => timer?.cancel()
  }
}

let installations = 0
let restoreGlobals: (() => void) | undefined

/**
 * Makes the globals follow the realm, until each caller has called the returned function. Callers
 * can overlap: a day whose test has timed out plays on, and must not take the globals from the next.
 */
export function installRealms(): () => void {
  if (installations++ === 0) restoreGlobals = replaceGlobals()
  return () => {
    if (--installations === 0) restoreGlobals?.()
  }
}

function replaceGlobals(): () => void {
  const undoings: (() => void)[] = []
  const replace = (owner: object, name: string, of: (realm: Realm) => unknown): void => {
    const own = Object.getOwnPropertyDescriptor(owner, name)
    let real: unknown = own === undefined ? Reflect.get(owner, name) : own.value
    const get = (): unknown => {
      const realm = realms.getStore()
      return (realm && of(realm)) ?? real ?? own?.get?.call(owner)
    }
    // The test runner swaps the timers around its own calls.
    const set = (value: unknown): void => void (real = realms.getStore() ? real : value)
    Object.defineProperty(owner, name, { get, set, configurable: true })
    undoings.push(() =>
      own === undefined
        ? Reflect.deleteProperty(owner, name)
        : Object.defineProperty(owner, name, own)
    )
  }
  for (const name of globalNames) replace(globalThis, name, ({ globals }) => globals[name])
  replace(Date, 'now', realm => () => realm.clock.wallMs())
  replace(performance, 'now', realm => () => realm.clock.monotonicMs())
  replace(Math, 'random', realm => () => realm.random.fraction())
  replace(crypto, 'getRandomValues', ({ random }) => (bytes: Uint8Array) => {
    for (const at of bytes.keys()) bytes[at] = random.uint32()
    return bytes
  })
  replace(AbortSignal, 'timeout', () => (delayMs: number) => {
    const timeout = new AbortController()
    setTimeout(() => timeout.abort(new DOMException('Timed out.', 'TimeoutError')), delayMs)
    return timeout.signal
  })
  for (const name of ['digest', 'importKey', 'encrypt', 'decrypt'] as const) {
    const real = crypto.subtle[name].bind(crypto.subtle) as (
      ...input: unknown[]
    ) => Promise<unknown>
    replace(
      crypto.subtle,
      name,
      ({ outside }) => outside && ((...input: unknown[]) => outside(() => real(...input)))
    )
  }
  return () => {
    for (const undo of undoings) undo()
  }
}
