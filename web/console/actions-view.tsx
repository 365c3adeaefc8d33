/** The actions that keep failing, each with its last error. */
import { useState } from 'preact/hooks'
import { PlainText } from '../view/plain-text.tsx'
import { ask, type Reading, type Readings, type Refused, type Stuck } from './command.ts'
import { useDesk } from './desk.ts'
import { Confirm, Problem, Remark, timeText } from './parts.tsx'

const shownMax = 200
const outcomes = {
  retry: 'The action is tried again.',
  abandon: 'The action is abandoned at its next attempt.'
} as const

export function ActionsView({ reading }: { readonly reading: Reading<Readings['actions'][1]> }) {
  const { stuck, isPaused } = reading.answer ?? {}
  return (
    <>
      <div class='view-head'>
        <h2>Stuck actions</h2>
      </div>
      <Problem refused={reading.refused} />
      <Remark text={isPaused && 'The back ends are paused. “dynamesh actions resume” ends that.'} />
      {stuck?.length === 0 && <p class='view-empty'>No action is stuck.</p>}
      <ul class='cards'>
        {stuck?.slice(0, shownMax).map(action => (
          <StuckCard key={`${action.id} ${action.user}`} action={action} />
        ))}
      </ul>
      {stuck !== undefined && stuck.length > shownMax && (
        <p class='fine'>“dynamesh actions” lists all {stuck.length}.</p>
      )}
    </>
  )
}

function StuckCard({ action }: { readonly action: Stuck }) {
  const { id, kind, name, user, stage, attempts, error, failedAt } = action
  const { overview, changed } = useDesk()
  const [isAsking, setAsking] = useState(false)
  const [refused, setRefused] = useState<Refused>()
  const give = async (order: keyof typeof outcomes): Promise<void> => {
    const result = await ask(order, { id, user })
    setRefused(result.refused)
    if (result.answer !== undefined) changed(outcomes[order])
  }
  return (
    <li class='panel card'>
      <h3>
        {kind !== undefined && <span class='fine'>{kind} </span>}
        <PlainText text={name} /> {user !== '' && <span class='fine'>of</span>}{' '}
        <PlainText text={user} />
      </h3>
      <p class='fine'>
        Failed in {stage}, at attempt {attempts}, {timeText(failedAt)} ·{' '}
        <code>
          <PlainText text={id} />
        </code>
      </p>
      <p class='code-block'>
        <PlainText text={error} lengthMax={1000} lines />
      </p>
      <Problem refused={refused} />
      {overview.mayEdit && (
        <p class='button-row'>
          <button type='button' class='button button-main' onClick={() => void give('retry')}>
            Retry
          </button>
          <button type='button' class='button' onClick={() => setAsking(true)}>
            Abandon
          </button>
        </p>
      )}
      {isAsking && (
        <Confirm
          title={`Abandon this ${kind ?? 'action'}?`}
          verb='Abandon'
          onAnswer={agrees => (setAsking(false), agrees && void give('abandon'))}
        >
          {kind === undefined
            ? 'It may be partly done, and its user is told so. The later actions of that device go on.'
            : 'It may be partly done, and is not tried again.'}
        </Confirm>
      )}
    </li>
  )
}
