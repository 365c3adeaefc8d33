/**
 * Where two releases contradict each other, the later one stands. This is the only list of such cases that the checks of the releases
 * excuse, and the page on upgrading must tell the reader what to change for each.
 */

export interface Contradiction {
  /** The earlier release, whose promise cannot be kept. */
  readonly release: string
  readonly check: 'names' | 'types' | 'commands' | 'output' | 'programs' | 'compiling'
  /** Matches what the check finds. */
  readonly finding: RegExp
  /** Words that `docs/upgrading.md` has where it explains the case. */
  readonly explainedBy: string
}

export const contradictions: readonly Contradiction[] = []

/** The findings that no contradiction excuses. A contradiction that excuses nothing is a finding too, so the list cannot go stale. */
export function unexcused(release: string, check: Contradiction['check'], findings: readonly string[]): readonly string[] {
  const excuses = contradictions.filter(each => each.release === release && each.check === check).map(({ finding }) => finding)
  return [
    ...findings.filter(finding => !excuses.some(excuse => excuse.test(finding))),
    ...excuses.filter(excuse => !findings.some(finding => excuse.test(finding))).map(excuse => `remove the contradiction ${excuse.source}`)
  ]
}
