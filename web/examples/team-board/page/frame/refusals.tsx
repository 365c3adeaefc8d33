/**
 * Work that was refused, as after a member is removed. It is kept until the user decides.
 *
 * @jsxImportSource react
 */
import { readableValues } from 'dynamesh'
import type { SessionProblem } from 'dynamesh/session'
import { useProblems } from 'dynamesh/session/react'
import type { Card } from '../../model.ts'
import type { BoardActions } from '../../server/rules.ts'
import { attempt } from '../state/problem.ts'
import { useBoardSession } from '../state/session.ts'

export function Refusals() {
  const problems = useProblems(useBoardSession())
  if (problems.length === 0) return null
  return (
    <section className='banner' role='alert' aria-label='Refused work'>
      <div>
        <strong>Not saved. This device has the only copy, and discarding deletes it.</strong>
        <ul>
          {problems.slice(0, 50).map(problem => (
            <li key={problem.id}>
              {problem.reason} {describe(problem)}
            </li>
          ))}
        </ul>
      </div>
      <button onClick={() => attempt(Promise.all(problems.map(problem => problem.retry())))}>
        Try again
      </button>
      <button onClick={() => attempt(Promise.all(problems.map(problem => problem.discard())))}>
        Discard
      </button>
    </section>
  )
}

/** Quotes what the user wrote, so that they can copy it. */
function describe(problem: SessionProblem<BoardActions>): string {
  if (problem.kind !== 'write') return ''
  const [bytes] = problem.write.values
  if (bytes === undefined) return 'A deletion'
  const [readable] = readableValues([bytes])
  if (readable?.kind !== 'entry') return 'A change to a description'
  const { title = '', text } = readable.value as Partial<Card> & { text?: string }
  return text === undefined ? `The card “${title}”` : `Your comment was “${text}”.`
}
