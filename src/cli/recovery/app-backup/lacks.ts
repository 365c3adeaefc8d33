/**
 * What a backup lacks, or a restore has not brought back. A command does all that it can, and then
 * fails with the list, so that a nightly script notices. An operator who saves a part in another
 * way says so with `--without`.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { AppLabel } from '../../../platforms/nodejs/app-folder/layout.ts'
import type { Access } from '../../access/access.ts'
import { usageError } from '../../shell/invocation/arguments.ts'
import type { Flags, Invocation } from '../../shell/invocation/command.ts'

const parts = ['partitions', 'uploads', 'files', 'key', 'deleted'] as const
export type Part = (typeof parts)[number]

export interface Lack {
  readonly part: Part
  /** What is missing, and what to do about it, in whole sentences. */
  readonly text: string
}

export const withoutFlags: Flags = {
  without: {
    kind: 'list',
    value: 'PART',
    help: `Succeed although this part is missing: ${parts.join(', ')}.`
  }
}

/** The parts that `--without` names. */
export function acceptedParts(invocation: Invocation): ReadonlySet<string> {
  const named = invocation.list('without')
  if (named.every(name => parts.some(part => part === name))) return new Set(named)
  throw usageError(`--without takes one of: ${parts.join(', ')}.`)
}

/** Throws `ERR_BACKUP_INCOMPLETE` for the lacks that are not accepted. `done` begins its message. */
export function mustLackNothing(
  done: string,
  lacks: readonly Lack[],
  accepted: ReadonlySet<string>
): void {
  const open = lacks.filter(({ part }) => !accepted.has(part))
  if (open.length === 0) return
  const missing = [...new Set(open.map(({ part }) => part))]
  const flags = missing.map(part => `--without ${part}`).join(' ')
  throw new StoreError(
    'ERR_BACKUP_INCOMPLETE',
    `${done}, but not whole. ${open.map(({ text }) => text).join(' ')} To accept that, add ${flags}.`,
    { details: { missing } }
  )
}

/** The partitions that the running server does not own, or has not yet received. */
export async function lackedPartitions(access: Access): Promise<readonly Lack[]> {
  const { peerId, moves } = await access.status()
  const { owners } = await access.ring()
  const ofOthers = owners.filter(ofPartition => !ofPartition.includes(peerId)).length
  const arriving = moves.take.partitions - moves.take.partitionsDone
  const ofAll = `of ${owners.length} partitions`
  const texts = [
    ofOthers > 0 && `Only other members have ${ofOthers} ${ofAll}: back up every server.`,
    arriving > 0 && `This server still receives ${arriving} ${ofAll}: back it up again later.`
  ]
  return texts.filter(text => text !== false).map(text => ({ part: 'partitions', text }))
}

/** No kind of backup has the uploads that an app stores outside its folder. */
export function lackedUploads({ uploads = 'folder' }: AppLabel): readonly Lack[] {
  if (uploads === 'folder') return []
  const place = uploads === 'bucket' ? 'the bucket of DYNAMESH_FILES' : "the app's files.storage"
  return [{ part: 'uploads', text: `The uploads are in ${place}: back that up by itself.` }]
}
