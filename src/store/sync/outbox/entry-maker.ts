/**
 * Turns a write into an entry of the *outbox*, the device's queue of unsent writes (`outbox.ts`).
 * It gives the entry a sequence number, and links it to the earlier entries that its writer has
 * seen, so that it supersedes them.
 *
 * A write says in `seen` what its writer has read. `seen.context` is the version vector, and
 * `seen.writes` lists the latest of those writes, each with its request id and its *dot*, its event
 * in the vector. Normally a write supersedes another by having that write's dot in its context. But
 * an entry of the outbox may not have its dot yet, so this file meets three kinds of dot:
 *
 * - The *real* dot is minted by a coordinator. The entry learns it from the acknowledgement, which
 *   it keeps as its `receipt`. If a change feed shows the write with its real dot before that, this
 *   is called an *echo*.
 * - A *provisional* dot is a local placeholder that means nothing to the key's owners
 *   (`provisional.ts`). Say that Ada writes "milk" offline, and then changes it to "tea". She has
 *   seen "milk" under its provisional dot. So the entry for "tea" drops that dot from its context,
 *   and lists the request id of "milk" in `follows` instead.
 * - A *backup* dot is made up for the copy of an unsent write in an export (`backup-dots.ts`). If
 *   Ada exports her data while "milk" is unsent, the same write ends up under two dots: the backup
 *   dot in her file, and the real one at the owners. A later import would take the file's "milk"
 *   for a concurrent write, and show it beside "tea". So the export adds the backup dot to the
 *   context of "milk" itself. The write then supersedes its own exported copy, as does every write
 *   that replaces it.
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
  /** The position of the last action in the latest dependent write (`OutboxPolicy.positionOf`). */
  position = 0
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
    this.#notePosition(entry)
  }

  #notePosition(entry: OutboxEntry): void {
    if (entry.isDependent)
      this.position = this.#dependencies.platform.outboxPolicy?.positionOf(entry) ?? 0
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
    entry.madeAfter = this.position
    this.#notePosition(entry)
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
    // entries that are not acknowledged yet, latest first. All of those are listed, however many
    // they are, because the id is what links the new entry to them: when one is acknowledged, its
    // real dot joins the context of each entry that names it. Then come, as far as
    // `supersededWritesMax` allows, the ids that `seen.writes` has without a real dot, and the ids
    // that the seen entries follow in their turn.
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
   * Returns a copy of the entry under a fresh request id. When a new write contains earlier unsent
   * edits, the outbox drops those, and sends only the new write. If the app has chosen that write's
   * id, the owners may know the id already. They would ignore the write as a retry, and the earlier
   * edits would be lost with it. So the outbox sends such a write under a fresh id. `rebasing.ts`
   * also calls this, to split a write in two.
   */
  withFreshRequestId(entry: OutboxEntry): OutboxEntry {
    const { protocol, random } = this.#dependencies
    const { key, seen, value, expiresAtMs, eventTag, follows } = entry
    const request = requestOf((protocol.replicaId + toHex(random.bytes(8))) as RequestId, value)
    const renamed = this.entryOf({
      key,
      seen,
      value,
      request,
      isUpdate: false,
      expiresAtMs,
      eventTag
    })
    renamed.follows = [entry.request, ...follows]
    renamed.change = entry.change
    renamed.takePositionOf(entry)
    return renamed
  }
}
