/**
 * Causal ordering on a device: finds the unsent work that an action must not overtake. For example,
 * "submit report" must arrive after the report's text and photos. `page.ts` and `inbox.ts` call
 * this file when the app sends an action.
 *
 * The outbox does the waiting (`store/sync/outbox/dependent-writes.ts`), but knows only its own
 * writes. Other unsent work is in *parts* (`DevicePart`), the components with a buffer of their
 * own. Each part has a `kind`, such as `'file'`. There are two sorts:
 * - A part without a `name` has its work only in this tab's memory, such as a document with typed
 *   text. It is asked to *hand over* that work, which means to flush it into the outbox.
 * - A part with a `name` has a durable queue, such as file uploads. Its kind is stored in the
 *   action, and the outbox holds the action back until the part has sent its work.
 *
 * An action stores a list of names for what it waits for. There are three forms, of which two have
 * a prefix from `../policy/awaited.ts`:
 * - A plain kind, such as `file`, names a part with a durable queue.
 * - `@tab ` and a kind names a part that has not finished its hand-over in time.
 * - `@founding ` and an id names an earlier action that creates a team.
 */
import type { DevicePart } from '../../store/api/parts.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { UploadQueue } from '../../store/extension/policy.ts'
import { pause } from '../../store/support/pause.ts'
import type { Environment } from '../../store/support/environment.ts'
import { teamsActionName } from '../keys/action-keys.ts'
import { awaited } from '../policy/awaited.ts'
import type { StoredAction } from './stored.ts'

/**
 * How long the sending of an action waits for the hand-over of a part that the app has defined
 * itself. Such a part may need the network, and so may never finish while the device is offline.
 */
const handOverMs = 250

export class EarlierWork {
  readonly #peer: Peer
  readonly #environment: Environment

  constructor(peer: Peer, environment: Environment) {
    this.#peer = peer
    this.#environment = environment
  }

  /**
   * Returns the kinds of the parts that have unsent work in a durable queue. An action stores these
   * kinds, because asking the parts later would not do. After a reload, the app may open its files
   * only on one screen, and until then nothing else shows that a photo is still unsent.
   */
  kindsWithWork(): readonly string[] {
    const stored = this.#withWork().filter(({ name }) => name !== undefined)
    return [...new Set(stored.map(({ kind }) => kind))]
  }

  /**
   * Returns the first and the last position of the uploads that are under way, if there are any. The
   * action fails if one of them is refused (`../policy/refused-work.ts`).
   */
  pendingUploads(): readonly number[] | undefined {
    const positions = this.#withWork()
      .flatMap((part: DevicePart & Partial<UploadQueue>) => part.pendingUploads?.() ?? [])
      .toSorted((a, b) => a - b)
    return positions.length > 0 ? [...positions.slice(0, 1), ...positions.slice(-1)] : undefined
  }

  /**
   * Resolves when the work that only this tab has, such as typed text, is in the outbox. A part
   * that the app has defined gets only `handOverMs` for that. The result has a name with the prefix
   * `@tab ` for each kind of part that has not finished. The action is stored with those names, and
   * goes on waiting for those parts in the outbox.
   */
  async handedOver(signal: AbortSignal): Promise<readonly string[]> {
    // A part has a `name` only if a store keeps its work through reloads.
    const pending = new Set(this.#withWork().filter(({ name }) => name === undefined))
    await Promise.allSettled(
      Array.from(pending, async part => {
        const flushing = (async () => part.sent?.(signal))().finally(() => pending.delete(part))
        // A document is the library's own part, and only writes into the outbox, so it gets no
        // timeout.
        if (part.kind === 'document') return flushing
        const timer = new AbortController()
        await Promise.race([flushing, pause(this.#environment, handOverMs, timer.signal)]).finally(
          () => timer.abort()
        )
      })
    )
    return [...new Set(Array.from(pending, ({ kind }) => awaited.inTab + kind))]
  }

  /**
   * Returns one of these kinds for which this tab has opened no part, if there is any. The strings
   * with a prefix from `awaited` are skipped, because they name no part that the app has to open.
   */
  notOpen(kinds: readonly string[]): string | undefined {
    const isOfPart = (kind: string): boolean =>
      Object.values(awaited).every(prefix => !kind.startsWith(prefix))
    return kinds.filter(isOfPart).find(wanted => this.#parts().every(({ kind }) => kind !== wanted))
  }

  #withWork(): readonly DevicePart[] {
    return this.#parts().filter(({ work }) => work.snapshot().unsent > 0)
  }

  #parts(): readonly DevicePart[] {
    return this.#peer
      .parts()
      .snapshot()
      .filter(part => part.sent !== undefined)
  }
}

/**
 * Returns what a new action must wait for because some of the `earlier` actions create (*found*) a
 * team.
 *
 * Offline, Ada creates the team "trip", adds a report to it, and sends the action "submit". She can
 * write to a team that no server knows yet, because her ticket has one grant for all teams that she
 * creates. But say that Ben has meanwhile removed her from "flat", which she created too. That
 * grant would still let her into "flat", so it is withdrawn (`teams/README.md`). The servers then
 * refuse her report, and "submit" would arrive without it. Once the creation of "trip" has made her
 * a member, her device sends the report again by itself. So "submit" waits for the answer to that
 * creation.
 */
export function foundingsAmong(
  earlier: readonly Pick<StoredAction, 'id' | 'name' | 'input'>[]
): readonly string[] {
  return earlier
    .filter(
      ({ name, input }) =>
        name === teamsActionName && Reflect.get(Object(input), 'type') === 'found'
    )
    .map(({ id }) => awaited.founding + id)
}
