/**
 * Where two releases contradict each other, the later one stands. This is the one list of such
 * cases. The page on upgrading must tell the reader what to change for each, and the checks of the
 * releases excuse nothing else.
 */

type Check =
  | 'names'
  | 'types'
  | 'commands'
  | 'output'
  | 'http'
  | 'programs'
  | 'compiling'
  | 'signatures'

export interface Contradiction {
  /** What the later release does. */
  readonly change: string
  /** Matches the place where Upgrading, or a changelog section "Programs of", says what to do. */
  readonly advice: RegExp
  /**
   * What a check finds because of it. Most cases change a meaning that no fixture depends on, and
   * need no excuse.
   */
  readonly excuses?: { readonly check: Check; readonly finding: RegExp }
}

/** The cases are listed under the earlier release, whose promise cannot be kept. */
export const contradictions: Readonly<Record<string, readonly Contradiction[]>> = {
  a9ec7d0: [
    { change: 'An overload refuses a call at once.', advice: /retryOnOverload: true/ },
    { change: "A mailbox's state returns to 'checking'.", advice: /`isLoading &&=/ },
    {
      change: '`openGroups` and `peer.group` have overloads.',
      advice: /`const open: .*`const group: /
    },
    { change: "Small appends pass a proxy's rule for POST.", advice: /`admit: .*-Upgrade`/ }
  ],
  '5009066': [
    {
      change: "The unexported type of a team's collections lets generic hooks of 0.5.0 compile.",
      advice: /generic in its rules/,
      excuses: { check: 'signatures', finding: /^TeamCollections: read:/ }
    }
  ],
  '1176e24': [
    { change: '`can` also takes an entry, so its wrapper may get one.', advice: /`id\?: string`/ },
    { change: 'The options of `testApp` may lack `teams`.', advice: /`& \{ teams: Rules \}`/ },
    {
      change: 'The unexported type of `mesh.teams` also takes a model.',
      advice: /Rules extends AppRules/,
      excuses: { check: 'signatures', finding: /^(AppServer|ServerOptions)\b.*'TeamsOf\b/ }
    }
  ],
  '30c5d83': [
    { change: 'A user can delete their own files by default.', advice: /`mayDelete: 'nobody'`/ }
  ],
  '817c4ac': [
    {
      change: 'A release talks only to the one before it.',
      advice: /A release talks to the one before it/
    },
    {
      change: 'A fifth sync state says that a write was refused.',
      advice: /Record<SyncState/,
      excuses: { check: 'compiling', finding: /Property 'refused' is missing/ }
    },
    {
      change: 'An update of an entry that a live value shows is made to the screen.',
      advice: /Or name `r`/
    },
    { change: "A collection's put states every field.", advice: /write `tasks\.update\(/ },
    { change: 'A grant for data opens the rooms under its prefix.', advice: /Rename a room/ },
    { change: 'A revoked peer has a code of its own.', advice: /`ERR_REVOKED`.*Test for both/ },
    {
      change: 'The key of a Yjs document no longer has its text.',
      advice: /Read the document with `syncDoc/
    },
    {
      change: 'Four types that only tests and adapters use have changed.',
      advice: /Types that only tests and adapters use/,
      excuses: {
        check: 'signatures',
        finding:
          /^((Collection|RangeChange): written by|PutInput\.context: read|Storage\.open: given to map)/
      }
    }
  ],
  ab2b810: [
    {
      change: 'Peers of the two releases cannot talk to each other.',
      advice: /ERR_WIRE_UNSUPPORTED/
    },
    {
      change: 'An entry of a collection is no longer a plain key.',
      advice: /peer\.get\(\['cart', '42'\]\)/
    },
    { change: 'A cluster without a secret stays on its machine.', advice: /`open: true`/ },
    { change: 'A deleted key has one sibling.', advice: /values\.length === 0/ },
    { change: 'The function `merge` also runs for one value.', advice: /`merge` also/ },
    {
      change: 'A peer in memory has weight 1, and is not durable.',
      advice: /weight: 4, durable: true/
    },
    { change: 'A new browser is no member for its first minute.', advice: /settleMs: 0/ },
    { change: 'All tabs of an origin share one peer.', advice: /tabs: 'each'/ },
    {
      change: 'Three forms of a key have their own meaning on the command line.',
      advice: /"hex:41"/
    },
    {
      change: 'An entry of a version vector has a stamp.',
      advice: /\{ counter, stamp \}/,
      excuses: { check: 'signatures', finding: /^VersionVector:/ }
    },
    {
      change: 'The simulator is asynchronous in a browser.',
      advice: /await simulateCluster/,
      excuses: {
        check: 'signatures',
        finding:
          /^(Cluster|Simulat\w+|VirtualTime|(Get|Put)Answer|PutInput|agreedRecord|divergences|faultKinds|shrink|simulate)\b/
      }
    },
    {
      change: 'The ports, `merge`, `json` and the listeners of a peer have other types.',
      advice: /Types of the preview/,
      excuses: {
        check: 'signatures',
        finding:
          /^(Network(Handlers)?\b|Storage\.open: given to map|CollectionOptions\.merge: called by a test|json: called|Peer\.addEventListener: called with options)/
      }
    }
  ]
}

/**
 * The findings that no contradiction excuses. An excuse that is not needed is a finding too, so the
 * list cannot go stale.
 */
export function unexcused(
  release: string,
  check: Check,
  findings: readonly string[]
): readonly string[] {
  const excused = (contradictions[release] ?? []).flatMap(({ excuses }) =>
    excuses?.check === check ? [excuses.finding] : []
  )
  return [
    ...findings.filter(finding => !excused.some(excuse => excuse.test(finding))),
    ...excused
      .filter(excuse => !findings.some(finding => excuse.test(finding)))
      .map(excuse => `remove the excuse ${excuse.source}`)
  ]
}
