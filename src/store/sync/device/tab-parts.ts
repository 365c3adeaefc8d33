/**
 * One tab's registry of *parts*: components that keep unsent work outside the outbox, such as the
 * queue of file uploads (`../../api/parts.ts`). It answers the running peer's questions about that
 * work.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Dependency, Milestones, RefusedUpload, UploadQueue } from '../../extension/policy.ts'
import { cell, until, type Live } from '../../support/live.ts'
import type { DevicePart, PartWork } from '../../api/parts.ts'

/**
 * The questions that the tab which runs the peer asks a tab with parts. The strings are the steps
 * of a sign-out:
 * - `'verify'`: each part checks that the server still has its recent work.
 * - `'count'`: the tab only reports how much unsent and refused work each part has.
 * - `'erase'`: each part deletes its data, but throws if new work has come since the count.
 * - `'erase by force'`: each part deletes its data in any case.
 *
 * The outbox asks `{ sent }` when a write must wait for a part, as Ada's post waits for the upload
 * of its photo. The tab answers once that work has been sent.
 */
export type PartsQuestion =
  | 'verify'
  | 'count'
  | 'erase'
  | 'erase by force'
  | { readonly sent: Dependency }

/** The work of one part, in a form that can cross to another tab. */
export interface PartCount extends Pick<PartWork, 'state' | 'unsent' | 'refused'> {
  readonly kind: string
  readonly name: string | undefined
  /** By {@link toMapKey}. */
  readonly key: string | undefined
  readonly refusedUploads?: readonly RefusedUpload[] | undefined
}

/** Asks a tab. The answer to every question has the counts of its parts. */
export type AskParts = (question: PartsQuestion) => Promise<readonly PartCount[]>

/**
 * Hands the function `back` to the running peer, which calls it to ask this tab, until the signal
 * aborts.
 */
type Offer = (caller: { back: AskParts; signal: AbortSignal }) => Promise<void>

export class TabParts {
  readonly #added = cell<readonly DevicePart[]>([])
  readonly live: Live<readonly DevicePart[]> = this.#added
  readonly #offer: Offer
  #offering: AbortController | undefined

  constructor(offer: Offer) {
    this.#offer = offer
  }

  get #parts(): readonly DevicePart[] {
    return this.#added.snapshot()
  }

  add(part: DevicePart): () => void {
    if (typeof part?.kind !== 'string' || typeof part.work?.snapshot !== 'function')
      throw new StoreError('ERR_OPTIONS', 'A part needs a kind, and its work as a live value.')
    this.#set([...this.#parts, part])
    return () => this.#set(this.#parts.filter(other => other !== part))
  }

  /** Replaces the parts. While there are any, the running peer is offered a way to ask this tab. */
  #set(parts: readonly DevicePart[]): void {
    if (parts.length === 0) {
      this.#offering?.abort()
      this.#offering = undefined
    } else if (this.#offering === undefined) {
      this.#offering = new AbortController()
      const { signal } = this.#offering
      // The call fails only when it is aborted or the peer stops.
      this.#offer({ back: this.#answer, signal }).catch(() => undefined)
    }
    this.#added.set(parts)
  }

  /**
   * Resolves when the work that a write depends on has been sent. There are three cases:
   *
   * - With a `milestone`, the write waits for one named event, such as the founding of a team. The
   *   part itself says when that has happened.
   * - With `isPerTab`, the work lives in the memory of a single tab, so the outbox asks every tab.
   *   This tab waits until each of its own busy parts has sent its work, or has failed. It does not
   *   wait for a part with a `name`, because that part's work is in a store that the tabs share.
   * - Otherwise all tabs share the work, as they share the queue of uploads, and the outbox takes
   *   the first tab's answer. After a reload, the app may not have added its part yet, although the
   *   stored queue has work. So this first waits until a part of that kind is there.
   */
  async #untilSent({ kind, isPerTab, milestone }: Dependency): Promise<void> {
    const signal = this.#offering?.signal ?? AbortSignal.abort()
    if (milestone !== undefined) return this.#milestonesOf(kind).reached(milestone, signal)
    const ofKind = (): readonly DevicePart[] => this.#parts.filter(part => part.kind === kind)
    if (isPerTab === true) {
      const busy = ofKind().filter(
        ({ name, work }) => name === undefined && work.snapshot().unsent > 0
      )
      await Promise.allSettled(busy.map(async each => each.sent?.(signal)))
      return
    }
    await until(this.#added, () => ofKind().length > 0, signal)
    const parts = ofKind()
    const results = await Promise.allSettled(parts.map(async part => part.sent?.(signal)))
    // An app may close its files just when they report that all is sent, and the wait then ends
    // with an abort. So a part also counts as done if it has nothing unsent.
    const hasSentAll = ({ work }: DevicePart, at: number): boolean =>
      (results[at]?.status === 'fulfilled' && !signal.aborted) || work.snapshot().unsent === 0
    if (parts.length === 0 || !parts.every(hasSentAll))
      throw new StoreError('ERR_ABORTED', `This tab cannot tell whether each ${kind} is sent.`)
  }

  #milestonesOf(kind: string): Milestones {
    const found = this.#parts.find(
      (part): part is DevicePart & Milestones => part.kind === kind && 'reached' in part
    )
    if (found === undefined) throw new StoreError('ERR_ABORTED', `This tab has no ${kind}s.`)
    return found
  }

  readonly #answer: AskParts = async question => {
    if (typeof question === 'object') await this.#untilSent(question.sent)
    // A failed check is ignored. Work that the server has acknowledged then counts as safe, just as
    // an acknowledged write does when the device is offline.
    else if (question === 'verify')
      await Promise.allSettled(this.#parts.map(async part => part.verify?.()))
    else if (question !== 'count')
      for (const part of this.#parts) await part.erase?.(question === 'erase by force')
    return this.#parts.map(
      ({ kind, name, work, refusedUploads }: DevicePart & Partial<UploadQueue>) => {
        const { state, unsent, refused, key } = work.snapshot()
        return {
          kind,
          name,
          state,
          unsent,
          refused,
          key: key && toMapKey(key),
          refusedUploads: refusedUploads?.()
        }
      }
    )
  }
}
