/**
 * Implements the four calls of `groups.people` for edits that never reached the group.
 *
 * Cy was removed while she had offline edits. `unsentEdits` gives them to her as a list and as a
 * file, and `discardUnsentEdits` gives them up (`unsent-edits.ts`). She can send the file to Ada,
 * an owner, who previews it with `readEdits` and takes it into the group with `acceptEdits`
 * (`accept-edits.ts`).
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Peer } from '../../../store/api/peer.ts'
import type { People, UnsentEdit } from '../../api/people.ts'
import { peerHistories } from '../../../store/support/history-lists.ts'
import { OptionReader } from '../../../store/support/option-reader.ts'
import { accept, withMissingEdits, type MissingEdit } from './accept-edits.ts'
import { encodeEdits, shownEdit } from '../formats/edits-file.ts'
import type { PeopleHost } from '../records/host.ts'
import { memberDotTest } from './member-dots.ts'
import { groupWithId } from '../records/membership.ts'
import { listOf, optional, textUpTo } from '../../../dynamo/core/json-shapes.ts'
import { discardEdits, unsentEditsOf } from './unsent-edits.ts'
import { hasUploaded } from '../rosters/link-cleanup.ts'

export type EditCalls = Pick<
  People,
  'unsentEdits' | 'discardUnsentEdits' | 'readEdits' | 'acceptEdits'
>

/** Lets the photos and other files that edits refer to travel with those edits. */
export interface Attachments {
  /** Returns `file` together with the attachments of its edits that this device has. */
  pack(id: string, file: Blob, edits: readonly UnsentEdit[]): Promise<Blob>
  /** Returns the file of edits without its attachments. */
  unpack(packed: Blob): Promise<Blob>
  /** Adds the attachments of these edits to the group's files. */
  add(peer: Peer, packed: Blob, edits: readonly UnsentEdit[]): Promise<void>
  /** Deletes the attachments that this device has saved for the group's unsent edits. */
  discard(id: string): Promise<void>
}

export function editCalls(host: PeopleHost, attachments?: Attachments): EditCalls {
  const unpacked = async (file: Blob): Promise<Blob> => {
    if (file instanceof Blob) return attachments?.unpack(file) ?? file
    throw new StoreError('ERR_VALUE_TYPE', 'The file of edits must be a Blob or a File.')
  }
  return {
    unsentEdits: async id => {
      const stored = await unsentEditsOf(host, id)
      const edits = stored.map(edit => shownEdit(edit))
      const file = encodeEdits((await groupWithId(host, id)).invite, stored)
      return { edits, file: (await attachments?.pack(id, file, edits)) ?? file }
    },
    discardUnsentEdits: async id => {
      await discardEdits(host, id)
      await attachments?.discard(id)
    },
    readEdits: async (id, file) =>
      withMissingEdits(host, id, await unpacked(file), async (_peer, edits) =>
        edits.map(previewOf)
      ),
    acceptEdits: async (id, file, options) => {
      const reader = new OptionReader('acceptEdits options', options, ['only'])
      if (!optional(listOf(textUpTo(32), Infinity))(reader.get('only')))
        reader.problem('ERR_OPTIONS', 'only must be a list of the ids of edits')
      reader.finish()
      const only = options?.only && new Set(options.only)
      await withMissingEdits(host, id, await unpacked(file), async (peer, missing) => {
        const chosen = missing.filter(edit => only?.has(edit.id) ?? true)
        // The files go first, so that no crash leaves an accepted entry without its photo.
        await attachments?.add(peer, file, chosen.map(previewOf))
        // An accepted edit supersedes Cy's original write, which her file names by its dot. But the
        // file is untrusted. If it named a dot of Ben's, accepting the edit would supersede his
        // write. So `accept` ignores the dots that belong to members.
        const isMemberDot = await memberDotTest(host, peer, await groupWithId(host, id))
        for (const edit of chosen) await accept(peer, edit, isMemberDot)
        await peerHistories.get(peer)?.signing?.flush()
        // This waits for the accepted edits to reach the mailbox. They are stored on this device,
        // so the call succeeds even if they do not get there in time.
        await hasUploaded(host, peer)
      })
    }
  }
}

/**
 * Shows an edit with the values that it would replace. The group is known to lack this edit, so
 * `mayHaveArrived` is false.
 */
function previewOf({ edit, replaced }: MissingEdit): UnsentEdit {
  const values = replaced.flatMap(({ value }) => value ?? [])
  return shownEdit({ ...edit, mayHaveArrived: false }, values)
}
