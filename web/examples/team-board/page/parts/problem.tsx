/**
 * Shows the last thing that went wrong.
 *
 * @jsxImportSource react
 */
import { setProblem, useProblem } from '../state/problem.ts'

export function Problem() {
  const problem = useProblem()
  if (problem === undefined) return null
  return (
    <section className='banner' role='alert'>
      <div>{problem}</div>
      <button onClick={() => setProblem(undefined)}>Dismiss</button>
    </section>
  )
}
