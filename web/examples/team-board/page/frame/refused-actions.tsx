/**
 * Actions that the app server has refused. Each stays until the user dismisses it.
 *
 * @jsxImportSource react
 */
import { useActions } from 'dynamesh/react'
import { useDevice } from '../state/device.ts'
import { attempt } from '../state/problem.ts'

export function RefusedActions() {
  const { actions } = useDevice()
  return useActions(actions).refused.map(action => (
    <section key={action.id} className='banner' role='alert'>
      <div>
        {action.reason} {action.name === 'comment' && `Your comment was “${action.input.text}”.`}
      </div>
      <button onClick={() => attempt(actions.dismiss(action.id))}>Dismiss</button>
    </section>
  ))
}
