/**
 * Saves a list to a file, and opens such a file. The file has the items and the photos. It has no
 * link, so whoever finds it does not get into the list.
 */
import { isStoreError, type Peer } from 'dynamesh'
import { restoreGroup, type Group } from 'dynamesh/groups'
import { ActionButton } from 'dynamesh/groups/dialogs'
import { useState } from 'react'
import { download, FileButton } from './controls.tsx'
import { groups, nameOf } from './groups.ts'
import { listPath } from './route.ts'
import { showMessage } from './toast.tsx'

const linkBytesMax = 4000

export function SaveBackup({ group, peer }: { group: Group; peer: Peer }) {
  /** A backup that lacks photos is saved only if the user asks for it again. */
  const [partial, setPartial] = useState<Blob>()
  const name = `${nameOf(group)} ${new Date().toISOString().slice(0, 10)}`
  const save = async () => {
    // `allowIncomplete` is meant for photos here, but it would also take a list that lacks items.
    if (group.isWaiting)
      throw new Error('No backup was saved, because the list has not arrived yet. Try again later.')
    const { backup, missing } = await groups.files.of(peer).export({ allowIncomplete: true })
    // No later try would get a photo of the history that the relay has lost.
    const mayGetMore = missing.some(({ isGone }) => !isGone)
    setPartial(mayGetMore ? backup : undefined)
    if (mayGetMore) return
    download(backup, `${name}.backup`)
    if (missing.length > 0)
      showMessage('The backup lacks some deleted photos that the relay does not have.')
  }
  return (
    <>
      <ActionButton action={save}>Save a backup</ActionButton>
      {partial && (
        <>
          <p role='alert'>No backup was saved, because some photos cannot be downloaded now.</p>
          <button onClick={() => download(partial, `${name} (photos missing).backup`)}>
            Save without those photos
          </button>
        </>
      )}
    </>
  )
}

interface OpenBackupProps {
  className?: string
  /** The list that takes the file. Without it, the file finds its list, or becomes a new one. */
  into?: Group
  onDone?: () => void
}

export function OpenBackup({ className, into, onDone }: OpenBackupProps) {
  const open = (file: File) => restore(file, into).catch(explain).then(onDone)
  return <FileButton label='Open a backup…' className={className} onPick={open} />
}

async function restore(file: File, into: Group | undefined) {
  // A file of dynamesh 0.10.0 begins with a link. The list may have left that link since.
  const [link = ''] = /^https?:\S+\n/.exec(await file.slice(0, linkBytesMax).text()) ?? []
  const backup = file.slice(link.length)
  const { id, isNew } = await (into ? importInto(into, backup) : restoreGroup(groups, backup))
  location.assign(listPath(id))
  showMessage(
    isNew
      ? 'The backup is restored as a new list, which only you have. Share it with your friends.'
      : 'The backup is restored. Later edits and deletes stay.'
  )
}

async function importInto({ id }: Group, backup: Blob) {
  const peer = await groups.open(id)
  try {
    // The file may have any age. What a friend has changed or deleted since stays that way.
    await groups.files.of(peer).import(backup, { stale: 'merge' })
    return { id, isNew: false }
  } finally {
    await peer.stop()
  }
}

const problems: Readonly<Record<string, string>> = {
  ERR_BACKUP_CORRUPT: 'That file is damaged, or is not the backup of a list.',
  ERR_STORE_CLUSTER: 'That is the backup of another list. Open it on the home screen.',
  ERR_CONFLICT: 'You have that list twice. Open the backup in the settings of the one you mean.'
}

function explain(cause: unknown): never {
  const problem = isStoreError(cause) ? problems[cause.code] : undefined
  throw problem === undefined ? cause : new Error(problem, { cause })
}
