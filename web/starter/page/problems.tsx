/** Everything that was not saved. What was done offline may be refused much later. */
import { useActions } from 'dynamesh/react'
import type { SessionProblem } from 'dynamesh/session'
import { useProblems } from 'dynamesh/session/react'
import { useEffect, useState } from 'react'
import type { AppSession } from '../server/rules.ts'
import { askIf } from './ask.tsx'

export function Problems({ session }: { session: AppSession | undefined }) {
  const problems = useProblems(session)
  const { error } = useActions(session?.actions)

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
      {failure && (
        <p role='alert'>
          <span>{failure}</span> <button onClick={() => setFailure(undefined)}>Dismiss</button>
        </p>
      )}
      {error && (
        <p role='alert'>
          <span>{error.message}</span>
        </p>
      )}
      {problems.map(problem => (
        <p role='alert' key={problem.id}>
          <span>{problem.reason}</span>{' '}
          {!isPartlyDone(problem) && <button onClick={() => problem.retry()}>Try again</button>}
          {!isStuck(problem) && <button onClick={() => dismiss(problem)}>Dismiss</button>}
        </p>
      ))}
    </>
  )
}

function isPartlyDone(problem: SessionProblem) {
  return problem.kind === 'action' && ['stuck', 'abandoned'].includes(problem.action.code)
}

/** The back ends go on trying such an action, and only an operator can end it. */
function isStuck(problem: SessionProblem) {
  return problem.kind === 'action' && problem.action.code === 'stuck'
}

async function dismiss(problem: SessionProblem) {
  const warning = 'This device has the only copy of the photo. Delete it?'
  const isOnlyCopy = problem.kind === 'file' && problem.file.kind === 'upload'
  if (!isOnlyCopy || (await askIf(warning, 'Delete'))) await problem.discard()
}
