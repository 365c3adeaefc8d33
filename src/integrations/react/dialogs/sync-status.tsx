/** Says in a few words whether a group is current, and where the user's edits are. */
/** @jsxImportSource react */
import type { ReactNode } from 'react'
import { useGroupStatus } from '../use-group-sync.ts'
import { useDialogs, type GroupProps } from './provider.tsx'

/**
 * The value of `useGroupStatus` in words, as an `<output>` whose class is the tone.
 *
 * @example const status = <SyncStatus group={group} peer={peer} />
 */
export function SyncStatus({ group, peer }: GroupProps): ReactNode {
  const { words } = useDialogs()
  const { word, tone, hasStuckEdits, hasConflicts } = useGroupStatus(group, peer)
  const status = words.statuses[word]
  const text = hasStuckEdits ? words.withStuckEdits(status) : status
  return <output className={tone}>{hasConflicts ? words.withConflicts(text) : text}</output>
}
