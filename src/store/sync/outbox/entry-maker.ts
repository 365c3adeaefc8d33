/**
 * Turns a write into an entry of the *outbox*, the device's queue of unsent writes (`outbox.ts`).
 * It gives the entry a sequence number, and links it to the earlier entries that its writer has
 * seen, so that it supersedes them.
 *
 * Normally a write supersedes another by having that write's *dot*, its event in the version
 * vector, in its context. But only a coordinator mints a *real* dot. Say that Ada writes "milk"
 * offline, and then changes it to "tea". "Milk" has only a *provisional* dot, a local placeholder
 * that means nothing to the key's owners (`provisional.ts`). So the entry for "tea" drops that dot
 * from its context, and lists the request id of "milk" in `follows`.
 *
 * An entry learns its real dot from the acknowledgement, which it keeps as its `receipt`. A change
 * feed may show the write with that dot even earlier, which is called an *echo*.
 *
 * An entry may also have a *backup dot* (`backup-dots.ts`). If Ada exports her data while "milk" is
 * unsent, the export needs a dot for it, and makes one up. That dot is added to the entry's
 * context, so that it reaches the key's owners with the write. Otherwise a later import would take
 * the exported "milk" for a concurrent write, and show it beside "tea".
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { requestOf, type RequestId } from '../../../dynamo/core/identifiers.ts'
import { supersededWritesMax } from '../../../dynamo/core/limits.ts'
import { covers } from '../../../dynamo/core/versions/causal-context.ts'
import type { Run } from '../../engine/driver/run.ts'
import { lacksBackupDot } from './backup-dots.ts'
import type { Entries } from './entries.ts'
import { OutboxEntry, type Write } from './entry.ts'
import { ownChangeOf } from './own-changes.ts'
import { isUndotted, provisionalDot, withoutProvisional } from './provisional.ts'

type Dependencies = Pick<Run, 'clock' | 'platform' | 'protocol' | 'random'>

export class EntryMaker {
  readonly #dependencies: Dependencies
  readonly #entries: Entries
  #lastNumber = 0

  constructor(dependencies: Dependencies, entries: Entries) {
    this.#dependencies = dependencies
    this.#entries = entries
  }

  /** Call for each entry that an earlier run has made, so that new entries come after it. */
  loaded(entry: OutboxEntry): void {
    this.#lastNumber = Math.max(this.#lastNumber, entry.number)
  }

  /** True if writes of this key are *dependent writes*, such as actions (`dependent-writes.ts`). */
  isDependent(name: string): boolean {
    return this.#dependencies.platform.outboxPolicy?.isDependent(name) === true
  }

  /**
   * Makes a new entry, which is not in the outbox yet. Its writer may have seen writes of this
   * outbox that have no real dot. The entry names those by their request ids (`provisional.ts`).
   */
  entryOf(
    write: Write,
    {
      hasCallersRequestId = false,
      madeAtMs = Math.max(Math.floor(this.#dependencies.clock.wallMs()), 1)
    }: Partial<Pick<OutboxEntry, 'hasCallersRequestId' | 'madeAtMs'>> = {}
  ): OutboxEntry {
    const entry = new OutboxEntry(++this.#lastNumber, write, madeAtMs, hasCallersRequestId)
    entry.isDependent = this.isDependent(entry.name)
    entry.seen = withoutProvisional(write.seen)
    entry.change = ownChangeOf(this.#dependencies.protocol.peerId, write)
    const others = this.#entries.of(entry.name)
    const { context } = write.seen
    // The writer may also have seen an earlier entry under its real dot. Having that dot in the
    // context is usually enough. In two cases the new entry must still be linked to the earlier
    // one:
    // - A feed has shown Ada's "milk" before its acknowledgement, and she changes it to "tea". The
    //   entry of "milk" knows its dot only as an echo, which is usually in memory alone. After a
    //   reload, nothing would tell that "tea" covers that entry, and she would see both values.
    // - Ada exports her data after "milk" was sent, but before its acknowledgement. "Milk" has left
    //   without its backup dot, so the owners do not know that dot. "Tea" inherits the context of
    //   "milk", and brings the dot to them.
    const seenByRealDot = others.filter(
      other =>
        other.isEchoedIn(context) ||
        lacksBackupDot(this.#dependencies.protocol.peerId, context, other)
    )
    // `entry.seen` is the same object if the writer has seen no provisional dot.
    if (entry.seen === write.seen && seenByRealDot.length === 0) return entry
    const namedRequests = write.seen.writes.filter(isUndotted).map(({ request }) => request)
    const isSeenWithoutDot = ({ request }: OutboxEntry): boolean =>
      namedRequests.includes(request) || covers(write.seen.context, provisionalDot(request))
    const seenEntries = others.filter(
      other =>
        other.request !== write.request &&
        (isSeenWithoutDot(other) || seenByRealDot.includes(other))
    )
    for (const other of seenEntries) entry.inherit(other)
    // `follows` lists the writes that the new entry supersedes by request id. First come the seen
    // entries that have no real dot yet, latest first. They are never cut off. Then come, as far as
    // `supersededWritesMax` allows, the ids that the writer's context names without a dot, and the
    // ids that the seen entries follow in their turn.
    const undotted = seenEntries
      .flatMap(({ request, receipt }) => (receipt === undefined ? [request] : []))
      .reverse()
    const follows = new Set([
      ...undotted,
      ...namedRequests,
      ...seenEntries.flatMap(other => other.follows)
    ])
    follows.delete(write.request)
    entry.follows = [...follows].slice(0, Math.max(undotted.length, supersededWritesMax))
    return entry
  }

  /**
   * Returns a copy of the entry under a fresh request id. The outbox needs that when an entry
   * replaces earlier unsent edits, and the app has chosen the entry's id. The owners may know that
   * id already, and would then drop the write as a retry, together with the edits that it has
   * replaced. `rebasing.ts` also calls this, to split a write in two.
   */
  withFreshRequestId(entry: OutboxEntry): OutboxEntry {
    const { protocol, random } = this.#dependencies
    const { key, seen, value, expiresAtMs, follows } = entry
    const request = requestOf((protocol.replicaId + toHex(random.bytes(8))) as RequestId, value)
    const renamed = this.entryOf({ key, seen, value, request, isUpdate: false, expiresAtMs })
    renamed.follows = [entry.request, ...follows]
    renamed.change = entry.change
    return renamed
  }
}
