/**
 * The file in which a removed person saves her unsent edits, and hands them to an owner
 * (`../edits/accept-edits.ts`). It is JSON with one `StoredEdit` for each write.
 *
 * Everything in the file is untrusted. So an edit has no vector clock, by which it could claim to
 * supersede values that its writer has never seen. It only lists the writes that it has replaced.
 */
import { fromBase64Url, fromHex, toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../../dynamo/core/bytes/hash.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { keyBytesMax, supersededWritesMax } from '../../../dynamo/core/limits.ts'
import { position } from '../../../dynamo/core/ring/position.ts'
import { partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import type { Invite } from '../../../store/api/invite.ts'
import type { UnsentEdit } from '../../api/people.ts'
import { isReserved } from '../../../store/support/reserved-keys.ts'
import { textOf, utf8 } from '../../../store/support/text.ts'
import {
  isCount,
  isFormatOne,
  listOf,
  objectOf,
  optional,
  parsed,
  type Check
} from '../../../dynamo/core/json-shapes.ts'

export interface StoredEdit {
  /** The key's position on the ring, in hexadecimal. */
  readonly place: string
  /** The key, in base64url. A delete whose tombstone was garbage-collected has only its `place`. */
  readonly key?: string | undefined
  /** The value, in base64url. A delete has none. */
  readonly value?: string | undefined
  /**
   * The dot of the original write, as `actor:counter`. Unlike an entry of a vector clock, it does
   * not cover that actor's earlier writes.
   */
  readonly dot: string
  /** The request id of the original write. */
  readonly request: string
  /** The request ids of the writes that this write has replaced. */
  readonly superseded: readonly string[]
  readonly wallTimeMs: number
  readonly expiresAtMs?: number | undefined
  /** True if the device cannot tell whether the group has got this edit. */
  readonly mayHaveArrived: boolean
  /** Is set if another device has made the edit. */
  readonly isOfOthers?: boolean | undefined
  /** Is set if the value refers to a file that no relay has got. The group may have the value. */
  readonly hasUnsentFile?: boolean | undefined
}

interface EditsFile {
  readonly format: 1
  /**
   * Names the group, by a hash of the cluster name of its first invite link. Each later link is
   * another cluster, so the first name is the one that the removed person and the owner still
   * share.
   */
  readonly group: string
  readonly edits: readonly StoredEdit[]
}

const editsMax = 1_000_000
const fileBytesMax = 2 ** 28

function matching(pattern: RegExp): Check<string> {
  return (value): value is string => typeof value === 'string' && pattern.test(value)
}

const isId = matching(/^[\da-f]{32}$/)
const isFlag = (value: unknown): value is boolean => typeof value === 'boolean'
const isBytes = (value: unknown): value is string =>
  typeof value === 'string' && fromBase64Url(value) !== undefined

const isEditsFile = objectOf<EditsFile>({
  format: isFormatOne,
  group: isId,
  edits: listOf(
    objectOf<StoredEdit>({
      place: isId,
      key: optional(isBytes),
      value: optional(isBytes),
      dot: matching(/^[\da-f]{24}:[1-9]\d{0,14}$/),
      request: isId,
      superseded: listOf(isId, supersededWritesMax),
      wallTimeMs: isCount,
      expiresAtMs: optional(isCount),
      mayHaveArrived: isFlag,
      isOfOthers: optional(isFlag),
      hasUnsentFile: optional(isFlag)
    }),
    editsMax
  )
})

const idOf = (text: string): string => toHex(sha256(utf8(text)).subarray(0, 16))
const groupIdOf = ({ firstCluster, cluster }: Invite): string =>
  idOf(`dynamesh edits 1 ${firstCluster ?? cluster}`)

/** Names an edit by its content, so that a forged edit cannot take the id of a real one. */
export function editIdOf({ place, request, value }: StoredEdit): string {
  // The text that stands for a delete is not valid base64url, so no value can be equal to it.
  return idOf(`dynamesh edit 1 ${place} ${request} ${value ?? 'deleted!!'}`)
}

export const bytesOf = (text: string | undefined): Uint8Array | undefined =>
  text === undefined ? undefined : fromBase64Url(text)

export function encodeEdits(invite: Invite, edits: readonly StoredEdit[]): Blob {
  const file: EditsFile = { format: 1, group: groupIdOf(invite), edits }
  return new Blob([JSON.stringify(file)], { type: 'application/json' })
}

/** Validates a file for the group of `invite`, and resolves to its edits without duplicates. */
export async function decodeEdits(invite: Invite, blob: Blob): Promise<readonly StoredEdit[]> {
  const text = blob.size <= fileBytesMax ? await blob.text() : undefined
  const file = parsed(text, isEditsFile)
  if (file === undefined || !file.edits.every(hasValidKey))
    throw badFile('is no file of edits, is damaged, or needs a newer app')
  if (file.group !== groupIdOf(invite)) throw badFile('has the edits of another group')
  return [...new Map(file.edits.map(edit => [editIdOf(edit), edit])).values()]
}

/** True if the key hashes to the edit's `place`, and is an app's key. Only a delete may lack it. */
function hasValidKey({ key, place, value }: StoredEdit): boolean {
  const bytes = bytesOf(key)
  if (bytes === undefined) return value === undefined && fromHex(place) !== undefined
  const hasValidLength = bytes.length > 0 && bytes.length <= keyBytesMax
  return hasValidLength && toHex(position(bytes)) === place && !isReserved(bytes)
}

export function badFile(problem: string): StoreError {
  return new StoreError(
    'ERR_VALUE_MALFORMED',
    `Nothing was changed: the file ${problem}. Ask its sender to save it again.`
  )
}

/** Returns an edit as the app sees it. `replaced` are the group's values that it would replace. */
export function shownEdit(edit: StoredEdit, replaced: readonly Uint8Array[] = []): UnsentEdit {
  const [key, value] = [bytesOf(edit.key), bytesOf(edit.value)]
  const [list, item] = (key && partsOf(key)) ?? [undefined, key]
  return {
    id: editIdOf(edit),
    key,
    list: list && textOf(list),
    item: item && textOf(item),
    isDelete: value === undefined,
    value,
    text: value && textOf(value),
    wallTimeMs: edit.wallTimeMs,
    isOwn: edit.isOfOthers !== true,
    mayHaveArrived: edit.mayHaveArrived,
    replaces: replaced
  }
}
