/** Counts the runs of each `apply`, and of the step that sends its mail. */
import type { Applying } from '../../../../src/app/actions/definition.ts'
import { stepKey } from '../../../../src/app/keys/action-keys.ts'
import type { Key } from './thinned-keys.ts'

export class RunCounts {
  readonly counts = { applied: 0, 'applied again': 0, mailed: 0, 'mailed again': 0 }
  readonly #isCalm: boolean
  readonly #report: (problem: string, keys: readonly Key[]) => void
  /** For each action, its runs that have not thrown. */
  readonly #standing = new Map<string, number>()
  readonly #mailed = new Set<string>()
  /** The actions whose step has resolved somewhere, so that it has its record. */
  readonly #recorded = new Set<string>()

  /** In a calm run nothing crashes, and nothing is cut off. */
  constructor(isCalm: boolean, report: (problem: string, keys: readonly Key[]) => void) {
    this.#isCalm = isCalm
    this.#report = report
  }

  /** In a calm run, `apply` begins again only after it has thrown. */
  async apply(token: string, run: () => Promise<void>): Promise<void> {
    const standing = this.#standing.get(token)
    this.counts[standing === undefined ? 'applied' : 'applied again'] += 1
    if (this.#isCalm && (standing ?? 0) > 0) this.#report(`APPLIED TWICE: ${token}`, [])
    this.#standing.set(token, (standing ?? 0) + 1)
    try {
      await run()
    } catch (error) {
      this.#standing.set(token, (this.#standing.get(token) ?? 1) - 1)
      throw error
    }
  }

  /** Under any faults, a step that begins after it has resolved elsewhere sends nothing. */
  async mail(
    token: string,
    { step, user, peerId, id }: Applying,
    send: (key: string) => Promise<void>
  ): Promise<void> {
    const wasRecorded = this.#recorded.has(token)
    await step('mail', ({ requestId }) => {
      const isAgain = this.#mailed.has(token)
      this.counts[isAgain ? 'mailed again' : 'mailed'] += 1
      this.#mailed.add(token)
      if (wasRecorded || (isAgain && this.#isCalm))
        this.#report(`MAILED TWICE: ${token}`, [stepKey(`${user}:${peerId}:${id}`, requestId)])
      return send(requestId)
    })
    this.#recorded.add(token)
  }
}
