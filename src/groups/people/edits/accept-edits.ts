/**
 * Lets an owner preview and accept the edits of a removed person.
 *
 * Cy edited offline, and was removed before her edits reached the group. She saves them as a file
 * (`unsent-edits.ts`), and sends it to Ada, the owner. The file is untrusted, so its versions are
 * never merged. Ada's device makes a new write for each edit, which supersedes:
 *
 * - the values that Cy had seen, which the edit names by their request ids. A value that Ben has
 *   written since stays as a sibling.
 * - Cy's original write, which her storage still has. If Ben deletes the accepted entry and Cy
 *   later rejoins, the original would otherwise bring the entry back.
 *
 * Ada then writes a *receipt*, an item in the list `dynamesh.accepted`, so that the edit is never
 * accepted twice. A *dot* names one write in a vector clock, and a *place* is the hash of a key.
 */
import { toBase64Url, toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { writerOf } from '../../../dynamo/core/identifiers.ts'
import { position } from '../../../dynamo/core/ring/position.ts'
import { covers, emptyContext, withDots } from '../../../dynamo/core/versions/causal-context.ts'
import { sealContext } from '../../../dynamo/core/versions/context-seal.ts'
import { parseDot, type Dot } from '../../../dynamo/core/versions/dot.ts'
import {
  emptyRecord,
  maximalSiblings,
  type Sibling,
  type WholeRecord
} from '../../../dynamo/core/versions/record.ts'
import type { Peer } from '../../../store/api/peer.ts'
import { deviceOf, originOf } from '../../../store/crdt/actors.ts'
import { decodeStore } from '../../../store/crdt/dot-store.ts'
import { firstVisitSeal } from '../../../store/mailbox/member/handover.ts'
import { PublicPeer } from '../../../store/peer/peer.ts'
import { partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import { eventTag, type WriteCause } from '../../../store/support/event-tag.ts'
import { peerHistories, recordListOf } from '../../../store/support/history-lists.ts'
import { textOf } from '../../../store/support/text.ts'
import { keyBytes } from '../../../store/support/key-input.ts'
import { currentEntries } from '../cards/directory.ts'
import { isReserved } from '../../../store/support/reserved-keys.ts'
import { badFile, bytesOf, decodeEdits, editIdOf, type StoredEdit } from '../formats/edits-file.ts'
import type { PeopleHost } from '../records/host.ts'
import { groupWithId, isOwner } from '../records/membership.ts'
import { retryIfLeaderCloses, replicaEntries } from './replica-entries.ts'
import { hasUploaded } from '../rosters/link-cleanup.ts'

export const receiptList = 'dynamesh.accepted'

/** An edit that the group lacks. */
export interface MissingEdit {
  readonly id: string
  readonly edit: StoredEdit
  /** What the group has under the edit's key. */
  readonly current: WholeRecord
  /** The group's values and deletes that the edit's writer had seen. */
  readonly replaced: readonly Sibling<Uint8Array>[]
  /** Is set if the group has got the edit, but not a file that it refers to. */
  readonly lacksOnlyFile?: true
}

/** Leaves out the edits that the peer's replica has, has superseded, or has a receipt for. */
export async function missingEdits(
  peer: Peer,
  edits: readonly StoredEdit[]
): Promise<readonly MissingEdit[]> {
  if (edits.length === 0) return []
  const receiptPlaceOf = (id: string): string => toHex(position(keyBytes([receiptList, id])))
  const named = edits.map(edit => ({ edit, id: editIdOf(edit) }))
  const places = new Set(named.flatMap(({ edit, id }) => [edit.place, receiptPlaceOf(id)]))
  const entries = await retryIfLeaderCloses(() => replicaEntries(peer, place => places.has(place)))
  return named.flatMap(({ edit, id }): MissingEdit | readonly MissingEdit[] => {
    const { key, record: current = emptyRecord } = entries.get(edit.place) ?? {}
    if (entries.has(receiptPlaceOf(id))) return []
    const siblings = maximalSiblings(current)
    if (hasWrite(current, edit)) {
      const needsFile = edit.hasUnsentFile === true && !siblings.every(isDelete)
      return needsFile ? { id, edit, current, replaced: [], lacksOnlyFile: true } : []
    }
    const isDeletedAlready = current !== emptyRecord && siblings.every(isDelete)
    if (edit.value === undefined && isDeletedAlready) return []
    const replaced = siblings.filter(({ request }) => edit.superseded.includes(request))
    return { id, edit: { ...edit, key: edit.key ?? (key && toBase64Url(key)) }, current, replaced }
  })
}

/** True for the delete of an entry that the replica has never had, which would change nothing. */
export function isDeleteOfUnknownEntry({ edit, current }: MissingEdit): boolean {
  return edit.value === undefined && current === emptyRecord
}

const isDelete = ({ value }: Sibling): boolean => value === undefined

/** True if the original write has reached the group by itself. */
function hasWrite({ context, siblings }: WholeRecord, edit: StoredEdit): boolean {
  const writes = siblings.flatMap(sibling => [sibling, ...sibling.superseded])
  // Say that Ada's device has written Cy's edit (`accept`), and has crashed before it wrote the
  // receipt. That write supersedes the dot of Cy's original, so the record's context covers the
  // dot, just as if the original had arrived. Yet the edit must still count as missing, so that
  // `accept` runs again and writes the receipt. Ada's write is recognised by its request id, which
  // `accept` takes from the edit's id.
  const id = editIdOf(edit)
  const isWrittenByAccept = writes.some(({ request }) => id.startsWith(writerOf(request)))
  if (isWrittenByAccept) return false
  return (
    covers(context, parseDot(edit.dot)) || writes.some(({ request }) => request === edit.request)
  )
}

/** Checks a file, and runs `use` with those of its edits that would change the group. */
export async function withMissingEdits<Result>(
  host: PeopleHost,
  id: string,
  file: Blob,
  use: (peer: Peer, edits: readonly MissingEdit[]) => Promise<Result>
): Promise<Result> {
  const edits = await decodeEdits((await groupWithId(host, id)).invite, file)
  return host.during(id, async peer => {
    // The peer syncs first, since another owner may have accepted the file. If two owners accept it
    // offline, their writes have the same request ids, and count as one.
    await hasUploaded(host, peer)
    const group = await groupWithId(host, id)
    if (!isOwner(group))
      throw new StoreError('ERR_FORBIDDEN', 'Only an owner of the group can take these edits.')
    const missing = (await missingEdits(peer, edits)).filter(each => !isDeleteOfUnknownEntry(each))
    // Each device of a member has an entry in the group's list of people, named `LINK DEVICE
    // PERSON`.
    const cards = await currentEntries(peer, group)
    const devices = new Set(cards.map(({ itemText }) => deviceOf(itemText?.split(' ')[1] ?? '')))
    // Cy's device may have an edit of Ben's that the group lacks, and that looks forged because it
    // counts his edits. Only Ben can bring that one, and it must not spoil the rest of her file.
    const forged = new Set(missing.filter(each => isForged(each, devices)))
    if ([...forged].some(({ edit }) => edit.isOfOthers !== true)) throw badFile('has a forged edit')
    return use(
      peer,
      missing.filter(each => !forged.has(each))
    )
  })
}

/**
 * True if an edit touches one of the library's own lists, or if its CRDT value has a false version
 * vector. That vector has a count of edits for each *actor*, which is one writer, such as one page
 * of a device.
 *
 * Cy could claim that her value includes 1,000 edits of an actor on Ben's phone, although that
 * actor has made five. A merge would then drop the actor's next edits as seen already. So if the
 * group's own value has an actor of a member's device, Cy's count for it must not be higher than
 * the group's. `memberDevices` are the devices of the present members.
 */
function isForged({ edit, current }: MissingEdit, memberDevices: ReadonlySet<string>): boolean {
  const key = bytesOf(edit.key)
  if (key === undefined || isReserved(key)) return true
  const known = current.siblings.map(({ value }) => versionVectorOf(value))
  return [...versionVectorOf(bytesOf(edit.value))].some(([actor, counter]) => {
    const origin = originOf(actor)
    if (!memberDevices.has(origin?.device ?? actor)) return false
    // The vector has two kinds of names:
    // - An actor's name, whose `origin` says on which device the actor began. An actor that the
    //   group's value lacks is no sign of forgery. The group's entry may have been deleted since Cy
    //   saw it, and the actor's count is then gone with it.
    // - A device's own name, which has no `origin`. Its number is a time, and says that the value
    //   includes the device's actors up to that time, without listing them. That is a claim about a
    //   member's edits too, so Cy may neither add such a name nor raise its number.
    if (origin !== undefined && !known.some(seen => seen.has(actor))) return false
    return known.every(seen => (seen.get(actor) ?? 0) < counter)
  })
}

function versionVectorOf(value: Uint8Array | undefined): ReadonlyMap<string, number> {
  try {
    return value === undefined ? new Map() : decodeStore(value).seen
  } catch {
    // The value is plain or encrypted.
    return new Map()
  }
}

/**
 * Writes an edit, and then its receipt. A repeated call has the same request id, and adds nothing.
 */
export async function accept(
  peer: Peer,
  { id, edit, replaced, lacksOnlyFile }: MissingEdit,
  isMemberDot: (dot: Dot) => boolean
): Promise<void> {
  const [key, value] = [bytesOf(edit.key) as Uint8Array, bytesOf(edit.value)]
  const dots = replaced.map(({ dot }) => dot)
  const original = parseDot(edit.dot)
  // The new write also supersedes Cy's original, by the dot that her file gives. But Cy could put a
  // dot there that Ben has yet to use, and superseding it would hide his future write. So the dot
  // is left out if it is one of a member (`isMemberDot`).
  if (!isMemberDot(original)) dots.push(original)
  const seen = { context: withDots(emptyContext, dots), writes: [] }
  // `put` takes only a context that is *sealed*, which means authenticated for the key. `get`
  // normally does that. This context is built by hand, so it is sealed here. The seal of a page's
  // first visit serves for that, because it derives from the group's secret, and every peer with a
  // mailbox accepts it.
  const context = sealContext(
    firstVisitSeal(PublicPeer.internalsOf(peer).engineLink.options),
    key,
    seen
  )
  const options = { requestId: id, until: 'saved here' } as const
  const tagged = { ...options, [eventTag]: await tagFor(peer, key) }
  if (value !== undefined && !lacksOnlyFile)
    await peer.put(key, context, value, { ...tagged, expiresAt: edit.expiresAtMs })
  else if (replaced.length > 0) await peer.delete(key, context, tagged)
  await peer.put([receiptList, id], null, '', options)
}

/**
 * Returns the tag that gives an accepted edit its line, if its list has a history. This page may
 * not have kept that list yet, so stored records count too. The line then follows when it does.
 */
async function tagFor(peer: Peer, key: Uint8Array): Promise<string | undefined> {
  const history = peerHistories.get(peer)?.signing
  const list = textOf(partsOf(key)?.[0] ?? new Uint8Array())
  if (history === undefined || !list) return undefined
  const hasRecords = async (format: 1 | 2): Promise<boolean> =>
    (await peer.range(recordListOf(list, 'time', format), { limit: 1, r: 1 })).entries.length > 0
  const isKept = history.keptNames.has(list.replace(/:.*/s, ''))
  if (!isKept && !(await hasRecords(2)) && !(await hasRecords(1))) return undefined
  const at = Math.floor(PublicPeer.internalsOf(peer).editor.nowMs)
  return JSON.stringify({ at, isAccepted: true } satisfies WriteCause)
}
