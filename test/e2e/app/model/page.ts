/** A technician's page with the plumbers' jobs. With `?old`, it writes past the model's check. */
import { createElement, useState } from 'react'
import { createRoot } from 'react-dom/client'
import { isStoreError, readableValues } from '../../../../src/entry/public.ts'
import { useEntries, useSyncState } from '../../../../src/entry/react.ts'
import { useProblems, useSession } from '../../../../src/entry/session-react.ts'
import { useTeams } from '../../../../src/entry/teams-react.ts'
import { job, model } from '../../../nodejs/app/model/plumbers.ts'

function Jobs() {
  const { session } = useSession()
  const [team] = useTeams(session, model).teams
  const { entries } = useEntries(team?.jobs)
  const [told, tell] = useState('')
  const isOld = location.search === '?old'
  const jobs = isOld ? session?.peer.collection('jobs', { of: job }).in('firm') : team?.jobs
  const inputs = entries.flatMap(entry =>
    (['address', 'status', 'notes'] as const).map(field =>
      createElement('input', {
        key: `${field} ${entry.id}`,
        'aria-label': `${field} ${entry.id}`,
        className: team?.jobs.can('edit', entry, field) === true ? 'open' : 'closed',
        value: entry.value[field],
        onChange: ({ target: { value } }) =>
          void jobs
            ?.update(entry.id, old => old && { ...old, [field]: value })
            .catch((error: unknown) => isStoreError(error) && tell(String(error.details['reason'])))
      })
    )
  )
  const problems = useProblems(session).map(problem => {
    const values = problem.kind === 'write' ? readableValues(problem.write.values) : []
    return createElement('li', { key: problem.id }, problem.reason, JSON.stringify(values))
  })
  const state = createElement('output', null, useSyncState(session))
  return createElement('main', null, inputs, problems, state, createElement('p', null, told))
}

createRoot(document.body).render(createElement(Jobs))
