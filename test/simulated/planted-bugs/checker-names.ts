/** Names the checker that a problem came from, by the form of its text. */
import { checkers as ofDevices } from '../../stories/devices/scene.ts'

const ofOtherRuns = [
  [/^NOT-ONCE: at/, 'accepted work is lost or doubled'],
  [/^CHANGED: at/, 'a cancelled sign-out has changed something'],
  [/^SWALLOWED: at/, 'a bound field loses a letter'],
  [/^HELD-UP: at/, 'a frozen tab holds up another'],
  [/^LOCKED-OUT: at/, 'a full server locks a user out'],
  [/^LEFT-UNDONE: at/, 'work that is "on the server" still needs its device'],
  [/^DISAGREED:/, 'two callers of agree both win'],
  [/^OUT OF ORDER:/, 'an action is decided on an old value'],
  [/^(TWO PLANS|TWO ANSWERS|MAILED TWICE|NOT ONCE):/, 'an action is not done once'],
  [/^FLICKER:/, 'an action leaves the screen'],
  [/^UNRECOVERED:/, 'a ring stays overloaded after a burst'],
  [/^SLOW-ERRORS:/, 'the errors of an overload come late'],
  [/FEED:/, 'a reader of a feed ends wrong'],
  [/STALE:/, 'acknowledged write not read from who has it'],
  [/MOVED:/, 'acknowledged write missed because of a ring change'],
  [/^a list shows|^\w+ shows \w+ as/, 'list shown wrongly'],
  [/ACCUSED:/, 'honest peer reported'],
  [/LOST:/, 'acknowledged write lost'],
  [/RESURRECTED:/, 'deleted value back'],
  [/takes back what it reaped/, 'reaped, and taken back'],
  [/which nobody ordered/, 'reaped another record than agreed'],
  [/reaped .*, and its owner/, 'reaped before all owners knew'],
  [/bytes of a record, and a part has/, 'record not sent in parts'],
  [/for the last write/, 'the last write does not win'],
  [/lost sight of/, 'shown by a watch, and taken back'],
  [/whose caller was told/, 'update denied, and there'],
  [/false sibling/, 'false sibling'],
  [/minted twice, for/, 'dot minted twice'],
  [/a second time, though it has its first/, 'request written twice'],
  [/counts a peer twice/, 'peer counted twice'],
  [/never held it durably/, 'acknowledged without a durable copy'],
  [/instead of \d+ peers/, 'acknowledged by fewer than W'],
  [/was answered with w=/, 'another W than asked for'],
  [/of which its writer was told/, 'write denied, and there'],
  [/nobody wrote there/, 'value that nobody wrote'],
  [/repairs a key at/, 'repair at a non-owner'],
  [/and does not know it any more/, 'shown, and not known offline'],
  [/did not repair it/, 'stale owner not repaired by a read'],
  [/neither owns nor has hints for/, 'given all, and still owing'],
  [/drops its copy of/, 'copy dropped before its owners had it'],
  [/has left with a copy of/, 'left without giving'],
  [/nobody would remember it/, 'left unheard'],
  [/has left, and holds hints/, 'left, and still owing'],
  [/was answered "not found"/, 'not found by fallbacks alone'],
  [/found no quorum of/, 'no quorum though enough were there'],
  [/went back to an older record/, 'view goes back'],
  [/two different records under version/, 'two records under one version'],
  [/durably before it does/, 'told before it is durable'],
  [/still holds \d+ tombstones/, 'deletes not reaped'],
  [/than may be in flight/, 'more writes waiting than may'],
  [/remembers (more than|\d+ actors)|keeps more than/, 'past a bound'],
  [/which is not durable, while/, 'not coordinated by a durable peer'],
  [/takes a row for damaged/, 'intact row taken for damaged'],
  [/damaged rows/, 'damaged rows left'],
  [/forgot a (value|delete)/, 'delete forgotten wrongly'],
  [/still counts on/, 'gone member not evicted'],
  [/the members take it for/, 'members take it for another status'],
  [/has joined, and lacks/, 'joined and incomplete'],
  [/though nothing had failed/, 'repair where nothing failed'],
  [/the owners of .* differ/, 'owners differ'],
  [/is no owner of .* and holds it/, 'copy at a non-owner'],
  [/tells .* that it has everything/, 'told complete too early'],
  [/hints/, 'hints left'],
  [/views of the members/, 'views differ'],
  [/rings/, 'rings differ'],
  [/ is (joining|leaving|left|evicted)$/, 'member not up'],
  [/not at rest/, 'no rest'],
  [/never answered/, 'call never answered'],
  [/did not come up/, 'cluster does not come up'],
  [/broke:/, 'a peer broke'],
  [/did not end|process ended/, 'the run does not end']
] as const

export type CheckerName = (typeof ofOtherRuns)[number][1]

const checkers: readonly (readonly [pattern: RegExp, name: string])[] = [
  ...Object.entries(ofDevices).map(([word, name]) => [new RegExp(`^${word}: at`), name] as const),
  ...ofOtherRuns
]

/** Names of all checkers that `problems` came from, each once. */
export function checkersOf(problems: readonly string[]): readonly string[] {
  return [
    ...new Set(
      problems.map(problem => checkers.find(([pattern]) => pattern.test(problem))?.[1] ?? problem)
    )
  ]
}
