/**
 * Tells of the files that only this device has, and lets the user decide on refused ones.
 *
 * @jsxImportSource react
 */
import type { Files } from 'dynamesh/files'
import { useSyncExternalStore } from 'react'
import { useFiles } from '../state/files.ts'
import { attempt } from '../state/problem.ts'

export function Uploads() {
  const files = useFiles()
  return files && <Unsent files={files} />
}

function Unsent({ files }: { files: Files }) {
  const { subscribe, snapshot } = files.uploads()
  const { unsent } = useSyncExternalStore(subscribe, snapshot)
  const refused = unsent.find(({ refusal }) => refusal !== undefined)
  if (unsent.length === 0) return null
  return (
    <p className='uploads soft'>
      Files to upload: {unsent.length}.{' '}
      {refused && (
        <>
          One was refused. {refused.refusal?.message}{' '}
          <button onClick={() => attempt(files.retry(refused))}>Send it again</button>{' '}
          <button onClick={() => attempt(files.discard(refused))}>Discard the file</button>
        </>
      )}
    </p>
  )
}
