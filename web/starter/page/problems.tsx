/** Everything that was not saved. What was done offline may be refused much later. */
import { useActions, useRefused } from 'dynamesh/react'
import { useEffect, useState, useSyncExternalStore } from 'react'
import type { Device } from './device.ts'

export function Problems({ device: { peer, actions, files } }: { device: Device }) {
  const writes = useRefused(peer)
  const { refused, error } = useActions(actions)
  const { unsent } = useSyncExternalStore(files.uploads().subscribe, files.uploads().snapshot)

  // Any call that fails ends here, so the components need no `catch`.
  const [failure, setFailure] = useState<string>()
  useEffect(() => {
    const show = ({ reason }: PromiseRejectionEvent) =>
      setFailure(reason instanceof Error ? reason.message : String(reason))
    addEventListener('unhandledrejection', show)
    return () => removeEventListener('unhandledrejection', show)
  }, [])

  return (
    <>
      <Problem text={failure} dismiss={() => setFailure(undefined)} />
      {writes.map(write => (
        <Problem key={write.id} text={write.error.message} dismiss={() => write.discard()} />
      ))}
      {error && <p role='alert'>{error.message}</p>}
      {refused.map(({ id, reason }) => (
        <Problem key={id} text={reason} dismiss={() => actions.dismiss(id)} />
      ))}
      {unsent.map(file => (
        <Problem key={file.path} text={file.refusal?.message} dismiss={() => files.discard(file)} />
      ))}
    </>
  )
}

function Problem({ text, dismiss }: { text: string | undefined; dismiss: () => unknown }) {
  if (text === undefined) return null
  return (
    <p role='alert'>
      <span>{text}</span> <button onClick={dismiss}>Dismiss</button>
    </p>
  )
}
