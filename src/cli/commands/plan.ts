/** `dynamesh plan`: what a change of the members would do, before anybody does it. */
import { membersMax, weightMax } from '../../dynamo/core/limits.ts'
import type { MemberUpdate, NewMember } from '../../store/api/members.ts'
import { usageError } from '../shell/invocation/arguments.ts'
import type { Command, Invocation } from '../shell/invocation/command.ts'
import { printableJson } from '../../store/support/escape.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'
import { withAccess } from '../access/open-access.ts'
import { planText } from '../shell/report/plan-text.ts'
import { accessFlags, commonFlags } from '../shell/invocation/shared-flags.ts'

const VERBS: ReadonlySet<string> = new Set(['join', 'leave', 'evict', 'update'])

export const planCommand: Command = {
  name: 'plan',
  summary: 'Tell what a change of the members would do.',
  description: [
    'CHANGE is `join` or `join COUNT` for new peers, `leave PEER…`, `evict PEER…`, `update PEER…` for a new weight or zone, or several of them, which then happen at once. `leave` or `update` alone is the peer that is asked. Nothing is done.',
    'It tells how many copies of partitions would move and how many would have to in any ring, their size as far as the peer that is asked can tell, and how safe and even the ring is before and after. --json adds every move: partition, new owners, and sources.',
    'Which partitions a new peer gets depends on its peer id; how many hardly does.'
  ],
  arguments: [{ name: 'CHANGE', required: true, repeated: true }],
  flags: {
    weight: {
      kind: 'integer',
      value: 'WEIGHT',
      min: 0,
      max: weightMax,
      help: 'Weight of the new or updated peers. Default: 4 for a new peer.'
    },
    zone: {
      kind: 'list',
      isName: true,
      value: 'NAME',
      help: 'Zone of the new or updated peers; given more than once, the zones are assigned round-robin.'
    },
    'not-durable': { kind: 'switch', help: 'The new peers are not durable, as tabs are.' },
    ...accessFlags,
    ...commonFlags
  },
  examples: [
    ['dynamesh plan join', 'one more peer like those that `start` runs'],
    ['dynamesh plan join 3 --zone a --zone b --zone c', 'one more in each of three zones'],
    ['dynamesh plan update --weight 8', 'the peer on ./dynamesh-data restarts with that weight'],
    ['dynamesh plan leave', 'the peer on ./dynamesh-data leaves'],
    ['dynamesh plan evict 3dkYq8tBvW join', 'a new peer in the place of one that is gone for good']
  ],
  run: async (invocation, terminal) => {
    const words = parseChange(invocation.words('CHANGE'))
    checkFlags(words, invocation)
    const join = Array.from({ length: words.join }, (_, index): NewMember => ({
      durable: !invocation.switch('not-durable'),
      ...placementOf(index, invocation)
    }))
    const plan = await withAccess(invocation, terminal, async access => {
      const leave = await Promise.all(
        words.leave.map(async name => name ?? (await access.status()).peerId)
      )
      const update = await Promise.all(
        words.update.map(async (name, index) => ({
          peer: name ?? (await access.status()).peerId,
          ...placementOf(index, invocation)
        }))
      )
      return access.planChange({ join, leave, evict: words.evict, update })
    })
    await terminal.print(invocation.switch('json') ? printableJson(plan, 2) : planText(plan))
    return exitCode.ok
  }
}

/**
 * The change that the arguments describe. `join` is the number of new peers, and the lists name
 * peers. `undefined` in a list stands for the peer that the command asks, as in a bare `leave`.
 */
interface ChangeWords {
  readonly join: number
  readonly leave: readonly (string | undefined)[]
  readonly update: readonly (string | undefined)[]
  readonly evict: readonly string[]
}

function parseChange(words: readonly string[]): ChangeWords {
  const change = {
    join: 0,
    leave: [] as (string | undefined)[],
    update: [] as (string | undefined)[],
    evict: [] as string[]
  }
  for (const [verb, ...names] of clausesOf(words)) {
    if (verb === 'join') change.join += countOf(names)
    else if (verb === 'leave' || verb === 'update')
      change[verb].push(...(names.length === 0 ? [undefined] : names))
    else if (names.length > 0) change.evict.push(...names)
    else throw usageError('plan evict needs PEER: the peer that is gone for good.')
  }
  if (change.join > membersMax)
    throw usageError(`A cluster has at most ${membersMax} members, and ${change.join} would join.`)
  return change
}

/** Splits the arguments before each verb. */
function clausesOf(words: readonly string[]): readonly (readonly string[])[] {
  const clauses: string[][] = []
  for (const word of words) {
    if (VERBS.has(word)) clauses.push([word])
    else if (clauses.length > 0) clauses.at(-1)?.push(word)
    else
      throw usageError(
        `plan takes update, join, leave or evict first, and '${word}' is none of them.`
      )
  }
  return clauses
}

function countOf(names: readonly string[]): number {
  const [count = '1', extra] = names
  if (extra !== undefined) throw usageError(`plan join takes one COUNT, and '${extra}' follows.`)
  if (!/^[1-9]\d{0,3}$/.test(count))
    throw usageError(`plan join takes how many peers would join, and '${count}' is no such number.`)
  return Number(count)
}

function checkFlags({ join, update }: ChangeWords, invocation: Invocation): void {
  if (update.length > 0 && !invocation.has('weight') && !invocation.has('zone'))
    throw usageError('plan update needs the new --weight or --zone.')
  const flagsOnlyForJoins = update.length > 0 ? ['not-durable'] : ['weight', 'zone', 'not-durable']
  const flag = flagsOnlyForJoins.find(name => invocation.has(name))
  if (join === 0 && flag !== undefined)
    throw usageError(`--${flag} is about new peers, and none would join.`)
}

function placementOf(index: number, invocation: Invocation): Omit<MemberUpdate, 'peer'> {
  const zones = invocation.list('zone')
  const weight = invocation.number('weight')
  const zone = zones[index % Math.max(zones.length, 1)]
  return { ...(weight === undefined ? {} : { weight }), ...(zone === undefined ? {} : { zone }) }
}
