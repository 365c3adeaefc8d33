/** `dynamesh list`: the items of a list with their values, from whichever peers own it. */
import { decodeUtf8 } from '../../dynamo/core/bytes/codec.ts'
import { withAccess } from '../access/open-access.ts'
import { adviceFor } from '../data/entries/team-names.ts'
import type { Command } from '../shell/invocation/command.ts'
import { accessFlags, commonFlags, listHelp, readFlags } from '../shell/invocation/shared-flags.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'
import type { ListItem } from '../../platforms/nodejs/control/list-pages.ts'
import { conflictsAmong, itemJson, itemLines, readableIn } from '../shell/report/item-lines.ts'
import {
  acceptsOwnCopy,
  getOptions,
  listArgument,
  typedKey
} from '../data/requests/request-options.ts'
import { printableJson } from '../../store/support/escape.ts'

export const listCommand: Command = {
  name: 'list',
  summary: 'Print the items of a list or a collection, with their values.',
  description: [
    "One line for each item, in byte order: its name, and its value. A collection's entry is shown as JSON, with its siblings merged, and then its conflicts: each losing value of a field, with its writer and time. Other concurrent values get a line each. Characters that could act on a terminal are escaped.",
    'An entry is read without its type. So a counter, set or map that holds nothing is left out, a field has no fallback, and no upgrade runs.',
    listHelp,
    "If a team's id has a colon, write a backslash before it in LIST, as in 'expenses:7mah0\\:r4wn'."
  ],
  arguments: [{ name: 'LIST', required: true }],
  flags: {
    from: { kind: 'text', value: 'ITEM', help: 'Only ITEM and those after it.' },
    to: { kind: 'text', value: 'ITEM', help: 'Only those before ITEM.' },
    limit: {
      kind: 'integer',
      value: 'COUNT',
      min: 1,
      help: 'At most so many items. Default: all.'
    },
    reverse: { kind: 'switch', help: 'Begin with the last item.' },
    conflicts: {
      kind: 'switch',
      help: 'Leave out the items that have no conflict, and no concurrent values.'
    },
    ...readFlags,
    ...accessFlags,
    ...commonFlags
  },
  examples: [
    ['dynamesh list todos', 'the entries of a collection'],
    ['dynamesh list chat:7 --reverse --limit 20', 'the last twenty items of a list'],
    ['dynamesh list todos --conflicts', 'the entries that somebody should review'],
    ['dynamesh list todos --json', 'one JSON object per item']
  ],
  run: async (invocation, terminal) => {
    const list = listArgument(invocation)
    const [from, to] = ['from', 'to'].map(flag =>
      invocation.has(flag) ? typedKey(invocation.text(flag) ?? '', `--${flag}`) : undefined
    )
    const options = {
      ...getOptions(invocation, terminal),
      from,
      to,
      limit: invocation.number('limit'),
      reverse: invocation.switch('reverse')
    }
    const isListed = ({ siblings }: ListItem): boolean =>
      !invocation.switch('conflicts') ||
      conflictsAmong(siblings) !== undefined ||
      readableIn(siblings).length > 1
    let isEmpty = true
    let isCached = false
    let isWhole = true
    await withAccess(invocation, terminal, async access => {
      for await (const page of access.range(list, options)) {
        for (const item of page.items.filter(isListed))
          await terminal.print(
            invocation.switch('json') ? printableJson(itemJson(item)) : itemLines(item)
          )
        isEmpty &&= page.items.length === 0
        // `'kept'` says that no owner answered, so the page comes from the peer's own copies.
        isCached ||= page.from === 'kept'
        isWhole &&= page.isWhole
      }
      // A list may look empty because the colon in its team's id lacks the backslash. `adviceFor`
      // then suggests the right name. Its failure is ignored, because it reads the teams, which a
      // client may be forbidden to do.
      const advising = isEmpty && !isCached ? adviceFor(access, decodeUtf8(list) ?? '') : undefined
      const advice = await advising?.catch(() => undefined)
      if (advice !== undefined) terminal.note(advice)
    })
    if (isCached)
      terminal.note(
        `(the owners cannot be reached: this is what the peer keeps${isWhole ? '' : ', and only a part of the list'})`
      )
    else if (isEmpty && terminal.stdoutIsTerminal) terminal.note('(no items)')
    // A script must not take a stale list for the current one, nor a part for the whole.
    const isAnswered = !isCached || (isWhole && acceptsOwnCopy(invocation))
    return isAnswered ? exitCode.ok : exitCode.temporary
  }
}
