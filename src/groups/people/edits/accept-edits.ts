/**
 * Lets an owner preview and accept the edits in a removed person's file (`edits-file.ts`). The file
 * is untrusted, so nothing in it is merged as a version. Each accepted edit is a new write of the
 * owner, which replaces only the values that the edit names by their request ids. Any other value
 * stays as a sibling, and data types merge their siblings as always.
 *
 * The new write also supersedes the original write. Suppose that Cy returns by the group's link after
 * Ben has deleted her accepted entry. Her storage still has the original, which would come back.
 *
 * A *receipt* is an item in the list `dynamesh.accepted`. It says for good that an edit was accepted.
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
import { keyBytes } from '../../../store/support/key-input.ts'
import { currentEntries } from '../cards/directory.ts'
import {
  badFile,
  bytesOf,
  decodeEdits,
  editIdOf,
  isReserved,
  type StoredEdit
} from '../formats/edits-file.ts'
import type { PeopleHost } from '../records/host.ts'
import { groupWithId, isOwner } from '../records/membership.ts'
import { acrossLeaders, replicaEntries } from './replica-entries.ts'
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
  const entries = await acrossLeaders(() => replicaEntries(peer, place => places.has(place)))
  return named.flatMap(({ edit, id }) => {
    const { key, record: current = emptyRecord } = entries.get(edit.place) ?? {}
    if (entries.has(receiptPlaceOf(id)) || hasWrite(current, edit)) return []
    const siblings = maximalSiblings(current)
    // A delete has done its work if the entry is gone, and is harmless if it has never arrived.
    if (edit.value === undefined && current !== emptyRecord && siblings.every(isDelete)) return []
    const replaced = siblings.filter(({ request }) => edit.superseded.includes(request))
    return { id, edit: { ...edit, key: edit.key ?? (key && toBase64Url(key)) }, current, replaced }
  })
}

/** True for the delete of an entry that the replica has never had. */
export function isIdleDelete({ edit, current }: MissingEdit): boolean {
  return edit.value === undefined && current === emptyRecord
}

const isDelete = ({ value }: Sibling): boolean => value === undefined

function hasWrite({ context, siblings }: WholeRecord, edit: StoredEdit): boolean {
  const writes = siblings.flatMap(sibling => [sibling, ...sibling.superseded])
  // An owner's write covers the dot too. If a crash has taken its receipt, `accept` must run again.
  const id = editIdOf(edit)
  if (writes.some(({ request }) => id.startsWith(writerOf(request)))) return false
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
    // Another owner may have accepted the file. Offline, the request ids keep a write from doubling.
    await hasUploaded(host, peer)
    const group = await groupWithId(host, id)
    if (!isOwner(group))
      throw new StoreError('ERR_FORBIDDEN', 'Only an owner of the group can take these edits.')
    const missing = (await missingEdits(peer, edits)).filter(each => !isIdleDelete(each))
    const cards = await currentEntries(peer, group)
    const devices = new Set(cards.map(({ itemText }) => deviceOf(itemText?.split(' ')[1] ?? '')))
    if (missing.some(each => isForged(each, devices))) throw badFile('has a forged edit')
    return use(peer, missing)
  })
}

/**
 * True if an edit deletes from one of the library's lists, or if its data type claims edits of a
 * member's device that the group does not have. A merge would drop that device's next edits.
 */
function isForged({ edit, current }: MissingEdit, memberDevices: ReadonlySet<string>): boolean {
  const key = bytesOf(edit.key)
  if (key === undefined || isReserved(key)) return true
  const known = current.siblings.map(({ value }) => versionVectorOf(value))
  return [...versionVectorOf(bytesOf(edit.value))].some(([actor, counter]) => {
    const origin = originOf(actor)
    if (!memberDevices.has(origin?.device ?? actor)) return false
    // An actor that the group lacks may have gone with a delete. An entry under a device's bare name
    // retires all its earlier actors, so it must be known.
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

/** Writes an edit, and then its receipt. The request id keeps a repeated write from doubling. */
export async function accept(
  peer: Peer,
  { id, edit, replaced }: MissingEdit,
  isMemberDot: (dot: Dot) => boolean
): Promise<void> {
  const [key, value] = [bytesOf(edit.key) as Uint8Array, bytesOf(edit.value)]
  const dots = replaced.map(({ dot }) => dot)
  const original = parseDot(edit.dot)
  // A forged dot would hide a member's write that has not arrived yet.
  if (!isMemberDot(original)) dots.push(original)
  const seen = { context: withDots(emptyContext, dots), writes: [] }
  // Every peer with a mailbox accepts a context under this seal.
  const context = sealContext(
    firstVisitSeal(PublicPeer.internalsOf(peer).engineLink.options),
    key,
    seen
  )
  const options = { requestId: id, until: 'saved here' } as const
  if (value !== undefined)
    await peer.put(key, context, value, { ...options, expiresAt: edit.expiresAtMs })
  else if (replaced.length > 0) await peer.delete(key, context, options)
  await peer.put([receiptList, id], null, '', options)
}
