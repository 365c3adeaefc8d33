/** Who has changed a task. The server writes each line, so no page can forge or skip one. */
import type { HistoryLine } from 'dynamesh/teams'
import { useHistory } from 'dynamesh/teams/react'
import { useState } from 'react'
import type { Task } from '../model.ts'
import { useShownTeam } from './shown-team.ts'

export function History({ task }: { task: string }) {
  const { team, nameOf } = useShownTeam()
  // The lines are loaded only when somebody wants to see them.
  const [isOpen, setOpen] = useState(false)
  const { lines, isKnown } = useHistory(isOpen ? team.tasks : undefined, task)
  return (
    <details onToggle={event => setOpen(event.currentTarget.open)}>
      <summary>History</summary>
      {isOpen && lines.length === 0 && (
        <p>{isKnown ? 'No changes yet.' : 'Waiting for the server'}</p>
      )}
      {lines.map(line => (
        <p key={line.id}>
          <span>
            <b>{line.user ? nameOf(line.user) : `The ${line.sentBy ? 'team' : line.via}`}</b>{' '}
            {deedOf(line)}
            {line.lacksValues && ' (the history had no space for the details)'}
          </span>
          <small>{new Date(line.at).toLocaleString()}</small>
        </p>
      ))}
    </details>
  )
}

function deedOf({ type, fields, after }: HistoryLine<Task>) {
  if (type !== 'edited') return `${type} it`
  const deeds = fields.map(field => {
    if (after && field === 'title') return `renamed it to “${after.title}”`
    if (after && field === 'done') return after.done ? 'ticked it off' : 'opened it again'
    return `changed the ${field}`
  })
  return deeds.join(', and ')
}
