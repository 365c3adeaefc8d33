/**
 * `dynamesh erase`: has a back end erase a user, because only the app knows its rules and files.
 * The command stores a request (an *order*) in a list, and polls for the back end's *answer*
 * (`app/members/erasure-orders.ts`).
 */
import { setTimeout as pause } from 'node:timers/promises'
import { randomDigits } from '../../app/model/ids.ts'
import {
  answersList,
  bestOf,
  ordersList,
  type Answer,
  type Order
} from '../../app/members/erasure-orders.ts'
import { StoreError, type ErrorCode } from '../../dynamo/core/errors.ts'
import { itemKey } from '../../dynamo/core/ring/two-part-key.ts'
import { counted } from '../../dynamo/core/text/counted.ts'
import type { Erasure, LeftTeam } from '../../entry/server.ts'
import { printableJson } from '../../store/support/escape.ts'
import { textOf, utf8 } from '../../store/support/text.ts'
import { mustBeUser } from '../../store/support/user-name.ts'
import type { Access } from '../access/access.ts'
import { withAccess } from '../access/open-access.ts'
import { usageError } from '../shell/invocation/arguments.ts'
import type { Command } from '../shell/invocation/command.ts'
import { accessFlags, commonFlags } from '../shell/invocation/shared-flags.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'
import { confirm, confirmFlags } from '../shell/invocation/confirm.ts'

/** How long a back end may take to begin, and how often its answer is polled. */
const waitMs = { begin: 20_000, poll: 200 }

export const eraseCommand: Command = {
  name: 'erase',
  summary: 'Lock a user out, and erase her data.',
  description: [
    'It erases the private collections, files, actions, memberships and tickets of USER, whose name can then no longer log in. It first shows what would go and what stays, and asks. This cannot be undone.',
    "Her private collections go with their subgroups, shared text and files, and her actions with their inputs, plans, results and answers. So do her deleted files that were kept for an undo. The invitations that she has made end, and the sessions of her devices say 'ended'.",
    'A team whose only member she is, is deleted. Where she is the last admin, another member becomes one.',
    'An action of hers that has begun gets 90 seconds to end, and a waiting action is dropped. A stuck action is abandoned, and may be partly done.',
    'The app must run, because it does the work: `startServer` or `serveUsers`. It completes the erasure also after Ctrl-C or a crash, and the command is safe to repeat. Each running server then compacts its store.',
    'An hour later the erasure runs once more, for an upload that was under way.'
  ],
  arguments: [{ name: 'USER', required: true }],
  flags: {
    entries: {
      kind: 'switch',
      help: 'Also erase her own entries and files in teams and public collections.'
    },
    'dry-run': { kind: 'switch', help: 'Only show what would happen.' },
    readmit: { kind: 'switch', help: 'Erase nothing, and let an erased name log in again.' },
    ...confirmFlags,
    ...accessFlags,
    ...commonFlags
  },
  examples: [
    ['dynamesh erase ben --data data', 'show what goes, and ask'],
    ['dynamesh erase ben --entries --yes --json', 'with his entries in teams, for a script']
  ],
  run: async (invocation, terminal) => {
    const user = invocation.argument('USER') ?? ''
    const entries = invocation.switch('entries')
    const isDry = invocation.switch('dry-run')
    const isJson = invocation.switch('json')
    mustBeUser(user)
    if (invocation.switch('readmit') && (entries || isDry))
      throw usageError('--readmit takes neither --entries nor --dry-run.')
    const name = printableJson(user)
    const [result, text] = await withAccess(invocation, terminal, async access => {
      const ask = (type: Order['type']): Promise<Erasure | undefined> =>
        submitOrder(access, { type, user, entries, isAwaited: true }, terminal.interrupted)
      if (invocation.switch('readmit')) {
        await ask('readmit')
        return [{ user, done: 'readmit' }, `${name} may log in.`] as const
      }
      // The preview runs with --yes too. It proves that a back end runs, before an erasure is
      // ordered.
      const plan = (await ask('preview')) as Erasure
      if (isDry) return [{ ...plan, done: 'nothing' }, erasureText(plan, 'would go')] as const
      if (!invocation.switch('yes') && !isJson) terminal.note(erasureText(plan, 'would go'))
      await confirm(invocation, terminal, `Erase ${name} for good?`)
      const erasure = (await ask('erase')) as Erasure
      return [{ ...erasure, done: 'erase' }, erasureText(erasure, 'is erased')] as const
    })
    await terminal.print(isJson ? printableJson(result, 2) : text)
    return exitCode.ok
  }
}

/**
 * Stores an order, and polls until a back end has carried it out. A back end stores answers only
 * for an order with `isAwaited`. When the wait ends, also by an error, the order is deleted. Only
 * an order to erase stays, because an erasure must be completed in any case.
 */
async function submitOrder(
  access: Access,
  order: Order,
  signal: AbortSignal
): Promise<Erasure | undefined> {
  const id = utf8(randomDigits() + randomDigits())
  const orderKey = itemKey(utf8(ordersList), id)
  const answerKey = itemKey(utf8(answersList), id)
  const w = Math.floor((await access.ring()).replicas / 2) + 1
  const isErasure = order.type === 'erase'
  const consequence = isErasure ? ' A back end goes on with the erasure.' : ' Nothing was changed.'
  await access.put(orderKey, undefined, utf8(JSON.stringify(order)), { w, sloppy: false })
  const deadlineMs = performance.now() + waitMs.begin
  try {
    for (let hasBegun = false; ; await pause(waitMs.poll)) {
      if (signal.aborted) throw new StoreError('ERR_ABORTED', `Interrupted.${consequence}`)
      const { values } = await access.get(answerKey, {})
      // Several back ends may answer. `bestOf` prefers a success to an error, and an error to the
      // empty answer that only says that a back end has begun.
      const answer = bestOf(values.map(bytes => JSON.parse(textOf(bytes) ?? '{}') as Answer))
      if (answer?.done) return answer.done.erasure
      if (answer?.error)
        throw new StoreError(answer.error.code as ErrorCode, answer.error.message + consequence)
      hasBegun ||= answer !== undefined
      if (!hasBegun && performance.now() > deadlineMs)
        throw new StoreError(
          'ERR_NETWORK',
          `No back end answers. Start the app, with startServer or serveUsers.${consequence}`
        )
    }
  } finally {
    // A failed cleanup is ignored. An answer expires by itself, and an order that is left behind is
    // simply carried out by a back end.
    for (const key of isErasure ? [answerKey] : [orderKey, answerKey])
      await access.delete(key, undefined, { force: true }).catch(() => undefined)
  }
}

/**
 * Is shown for a user without data. An email address in place of an id would erase nobody, and look
 * like a success.
 */
const unknownText =
  "This name has no entry, file or team. Is it the name that the app's login gives, such as an id?"

function erasureText(erasure: Erasure, fate: 'would go' | 'is erased'): string {
  const { user, privateEntries, ownEntries, files, keptFiles, stuckActions, teams } = erasure
  const entries = (count: number): string => `${count} ${count === 1 ? 'entry' : 'entries'}`
  const erased = [
    `${entries(privateEntries)} in private collections`,
    ...(ownEntries > 0 ? [`${entries(ownEntries)} in teams and public collections`] : []),
    counted(files, 'file'),
    'all actions and tickets',
    ...(stuckActions > 0 ? [`${counted(stuckActions, 'stuck action')}, maybe partly done`] : []),
    ...teams.map(teamText)
  ]
  const stayingFiles =
    keptFiles > 0 ? [`${counted(keptFiles, 'file')} in teams and public collections.`] : []
  const listed = (lines: readonly string[]): string[] => lines.map(line => `  - ${line}`)
  const isUnknown = privateEntries + ownEntries + files + keptFiles + teams.length === 0
  return [
    ...(isUnknown ? [unknownText] : []),
    `Of ${printableJson(user)}, this ${fate}:`,
    ...listed(erased),
    'This stays:',
    ...listed([...stayingFiles, ...erasure.stays])
  ].join('\n')
}

function teamText({ id, name, isDeleted, newAdmin }: LeftTeam): string {
  const team = `${printableJson(name)} (${id})`
  if (isDeleted) return `the whole team ${team}, which has no other member`
  const successor = newAdmin === undefined ? '' : `, whose new admin is ${printableJson(newAdmin)}`
  return `the membership of ${team}${successor}`
}
