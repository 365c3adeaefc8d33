/**
 * A peer's event emitter. A listener that throws, or whose promise rejects, hurts nobody else: the
 * error is reported as an `error` event.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { PeerEvents } from '../../api/events.ts'
import { OptionReader } from '../../support/option-reader.ts'
import { kindOf, reasonOf } from '../../support/text.ts'

type Listener<Name extends keyof PeerEvents> = (event: CustomEvent<PeerEvents[Name]>) => void
type AnyListener = ((event: Event) => unknown) | { handleEvent(event: Event): unknown }

interface Registration {
  /**
   * Lets a dispatch notice that a listener was removed meanwhile, even if it was then added again.
   * Adding it twice, without a removal in between, keeps the identity.
   */
  readonly identity: symbol
  readonly once: boolean
  /** Stops listening to the signal that would remove the listener. */
  readonly release: () => void
}

export class PeerEventEmitter {
  /** The peer, as the `target` of its events. */
  target: EventTarget | undefined
  readonly #listeners = new Map<string, Map<AnyListener, Registration>>()

  addEventListener<Name extends keyof PeerEvents>(
    name: Name,
    listener: Listener<Name>,
    options?: { readonly signal?: AbortSignal; readonly once?: boolean }
  ): void {
    this.add(name, listener, options)
  }

  /**
   * Takes what `EventTarget.addEventListener` takes. A peer has no parent, so `capture` means
   * nothing.
   */
  add(name: string, listener: unknown, options: unknown): void {
    if (listener === null) return
    const { once, signal } = checkListening(name, listener, options)
    if (signal?.aborted === true) return
    const listeners = this.#listeners.get(name) ?? new Map<AnyListener, Registration>()
    // A listener that is added twice takes the new options, but keeps its `identity`. So a dispatch
    // that is under way does not take it for removed, and still calls it.
    const identity = listeners.get(listener as AnyListener)?.identity ?? Symbol(name)
    this.removeEventListener(name, listener)
    this.#listeners.set(name, listeners)
    const onAbort = (): void => this.removeEventListener(name, listener)
    signal?.addEventListener('abort', onAbort, { once: true })
    listeners.set(listener as AnyListener, {
      identity,
      once,
      release: () => signal?.removeEventListener('abort', onAbort)
    })
  }

  removeEventListener(name: string, listener: unknown): void {
    const listeners = this.#listeners.get(name)
    listeners?.get(listener as AnyListener)?.release()
    listeners?.delete(listener as AnyListener)
  }

  /** True if the event has a listener. Lets callers skip building it. */
  hears(name: keyof PeerEvents): boolean {
    return (this.#listeners.get(name)?.size ?? 0) > 0
  }

  emit<Name extends keyof PeerEvents>(name: Name, detail: PeerEvents[Name]): void {
    if (this.hears(name)) this.dispatch(new CustomEvent(name, { detail }))
  }

  dispatch(event: Event): void {
    const name = event.type
    const listeners = this.#listeners.get(name)
    if (listeners === undefined) return
    const target = { value: this.target, configurable: true }
    Object.defineProperties(event, { target, currentTarget: target })
    // As in the DOM, a listener that is added meanwhile does not run, and neither does one that is
    // removed meanwhile.
    for (const [listener, { identity, once }] of [...listeners]) {
      if (listeners.get(listener)?.identity !== identity) continue
      if (once) this.removeEventListener(name, listener)
      this.#call(name, listener, event)
    }
  }

  #call(name: string, listener: AnyListener, event: Event): void {
    try {
      const answer =
        typeof listener === 'function'
          ? listener.call(this.target, event)
          : listener.handleEvent(event)
      if (typeof answer === 'object' && answer !== null)
        Promise.resolve(answer).catch((error: unknown) => this.#report(name, error))
    } catch (error) {
      this.#report(name, error)
    }
  }

  #report(name: string, error: unknown): void {
    // Reporting a failed listener of `error` would call that listener again, without end.
    if (name === 'error') return
    this.emit('error', {
      code: 'ERR_INTERNAL',
      message: `A listener of ${name} failed: ${reasonOf(error)}`,
      outcome: 'none'
    })
  }
}

/**
 * Drops the options that Node.js adds under symbols, for example in `events.once`, so that only the
 * named ones are checked.
 */
function namedOptions(options: unknown): unknown {
  if (typeof options === 'boolean') return undefined
  try {
    return Object.getOwnPropertySymbols(options ?? {}).length > 0
      ? Object.fromEntries(Object.entries(options as object))
      : options
  } catch {
    return options
  }
}

function hasHandler(listener: unknown): boolean {
  try {
    return typeof (listener as { readonly handleEvent?: unknown }).handleEvent === 'function'
  } catch {
    return false
  }
}

function checkListening(
  name: unknown,
  listener: unknown,
  options: unknown
): { readonly once: boolean; readonly signal: AbortSignal | undefined } {
  if (typeof name !== 'string')
    throw new StoreError('ERR_OPTIONS', `the name of an event must be a text, got ${kindOf(name)}.`)
  if (typeof listener !== 'function' && !hasHandler(listener))
    throw new StoreError('ERR_OPTIONS', `a listener must be a function, got ${kindOf(listener)}.`)
  const reader = new OptionReader('addEventListener options', namedOptions(options), [
    'signal',
    'once',
    'capture',
    'passive'
  ])
  const checked = { once: reader.boolean('once', false), signal: reader.signal('signal') }
  reader.finish()
  return checked
}
