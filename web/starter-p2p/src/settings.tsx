/** Renames a list for everybody, turns its notifications on, backs it up, or removes it from this device. */
import { Dialog, LeaveDialog, TextForm } from 'dynamesh/groups/dialogs'
import { useState } from 'react'
import { OpenBackup, SaveBackup } from './backup.tsx'
import type { ListDialogProps } from './groups.ts'
import { renameList } from './model.ts'
import { NotificationSwitch } from './notifications.tsx'
import { homePath } from './route.ts'
import { OpenEdits, ReviewEdits, type EditsFile } from './unsent.tsx'

export function Settings({ group, peer, onClose }: ListDialogProps) {
  const [isRemoving, setRemoving] = useState(false)
  const [reviewed, review] = useState<EditsFile>()
  if (reviewed && peer)
    return <ReviewEdits {...reviewed} group={group} peer={peer} onClose={onClose} />
  if (isRemoving)
    return <LeaveDialog group={group} onClose={onClose} onDone={() => location.replace(homePath)} />
  return (
    <Dialog title='List settings' onClose={onClose}>
      {peer && !group.isReadOnly && (
        <>
          {!group.isRemoved && (
            <TextForm
              label='Name'
              action='Rename'
              stored={group.name}
              onSubmit={name => renameList(peer, name).then(onClose)}
              onUnchanged={onClose}
            />
          )}
          {!group.isRemoved && <NotificationSwitch group={group} />}
          <SaveBackup group={group} peer={peer} />
          {!group.isRemoved && <OpenBackup into={group} onDone={onClose} />}
          <p>Whoever has a backup file can read its items and photos, but cannot join the list.</p>
        </>
      )}
      {group.isOwner && <OpenEdits group={group} onRead={review} />}
      <button className='danger' onClick={() => setRemoving(true)}>
        Remove from this device…
      </button>
    </Dialog>
  )
}
