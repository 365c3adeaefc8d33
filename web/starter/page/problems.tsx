/** Everything that was not saved. What was done offline may be refused much later. */
import { isStoreError, readableValues } from 'dynamesh'
import { useActions } from 'dynamesh/react'
import type { SessionProblem } from 'dynamesh/session'
import { useProblems } from 'dynamesh/session/react'
import { useEffect, useState } from 'react'
import type { AppSession } from '../server/rules.ts'
import { ask } from './controls.tsx'

/** The model gives a reason for the user. A message is written for developers. */
export function reasonOf(error: unknown) {
  if (isStoreError(error) && error.code === 'ERR_REJECTED') return String(error.details['reason'])
  return error instanceof Error ? error.message : String(error)
}

export function Problems({ session }: { session: AppSession | undefined }) {
  const problems = useProblems(session)
  const { error } = useActions(session?.actions)

  // Any call that fails ends here, so the components need no `catch`.
  const [failure, setFailure] = useState<string>()
  useEffect(() => {
    const show = ({ reason }: PromiseRejectionEvent) => setFailure(reasonOf(reason))
    addEventListener('unhandledrejection', show)
    return () => removeEventListener('unhandledrejection', show)
  }, [])

  return (
    <>
      {failure && (
        <p role='alert'>
          {failure} <button onClick={() => setFailure(undefined)}>Dismiss</button>
        </p>
      )}
      {error && <p role='alert'>{error.message}</p>}
      {problems.map(problem => (
        <Problem key={problem.id} problem={problem} />
      ))}
    </>
  )
}

/** What the user has typed. Add the fields of your own entries and actions here. */
function textIn(entered: unknown) {
  const { name, title, text } = Object(entered) as Record<string, unknown>
  return [entered, text, title, name].find(each => typeof each === 'string') ?? ''
}

function Problem({ problem }: { problem: SessionProblem }) {
  const action = problem.kind === 'action' ? problem.action : undefined
  // The back ends go on trying a stuck action, and only an operator can end it.
  const isStuck = action?.code === 'stuck'

  // This device has the only copy of what the user wrote.
  const [written] = problem.kind === 'write' ? readableValues(problem.write.values) : []
  const text = textIn(action ? action.input : written?.value)

  async function dismiss() {
    const isUpload = problem.kind === 'file' && problem.file.kind === 'upload'
    const warning = `This device has the only copy of the ${isUpload ? 'photo' : 'text'}. Delete it?`
    const mustAsk = isUpload || (action !== undefined && text !== '')
    if (!mustAsk || (await ask(warning, 'Delete'))) await problem.discard()
  }
  return (
    <p role='alert'>
      <span>
        {problem.reason} {text !== '' && <q>{text}</q>}
      </span>
      {problem.canRetry !== false && <button onClick={() => problem.retry()}>Try again</button>}
      {!isStuck && <button onClick={dismiss}>Dismiss</button>}
    </p>
  )
}
