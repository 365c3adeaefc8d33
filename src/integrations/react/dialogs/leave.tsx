/** Removes a group from this device. */
/** @jsxImportSource react */
import type { ReactNode } from 'react'
import type { Group } from '../../../groups/api/groups.ts'
import { useForgetting } from '../use-group-changes.ts'
import { Confirm } from './confirm.tsx'
import { useDialogs, type Closable } from './provider.tsx'

type LeaveProps = Closable & { readonly group: Group; readonly onDone: () => void }

/**
 * Asks before `groups.forget`, and warns if edits, invitations or the last owner would go. It calls
 * `onDone` once the group has gone.
 *
 * @example const dialog = <LeaveDialog group={group} onClose={close} onDone={() => location.replace('#/')} />
 */
export function LeaveDialog({ group, ...handlers }: LeaveProps): ReactNode {
  const { groups, words } = useDialogs()
  const call = useForgetting(groups, group.id)
  return <Confirm question={words.askLeave(words.groupName(group))} {...call} {...handlers} />
}
