/**
 * Routes the requests of the *console*, the web page of `dynamesh browse`. `questions.ts` has their
 * types. A request that writes needs `--edit`, and is reported to the command's output.
 */
import type { IncomingMessage } from 'node:http'
import { StoreError } from '../../dynamo/core/errors.ts'
import { valueBytesMax } from '../../dynamo/core/limits.ts'
import { writingAs } from '../../store/extension/write-author.ts'
import { operatorOf } from '../access/actions-operator.ts'
import type { BrowseAnswer } from './bearer-token.ts'
import { addEntry, deleteEntry, editEntry, openEntry } from './entries.ts'
import { Fields } from './fields.ts'
import { find, listsOf } from './lists.ts'
import type { Changes, Readings } from './questions.ts'
import { named, type Store } from './store.ts'
import { tableOf } from './table.ts'
import { membersOf, teamsAmong, teamsOfUser } from './teams.ts'

/** A change that the command has made, for its output. It has ids, and no stored values. */
export interface Change {
  readonly event: keyof Changes
  readonly list?: string | undefined
  readonly user?: string
  readonly id: string
}

export interface ConsoleDependencies extends Store {
  readonly mayEdit: boolean
  readonly onChange: (change: Change) => void
}

type Routes<Table extends Record<keyof Table, [unknown, unknown]>> = {
  readonly [Name in keyof Table]: (body: Fields, signal: AbortSignal) => Promise<Table[Name][1]>
}

/** An edit has the value before and after, and JSON may write each byte as six characters. */
const bodyBytesMax = 12 * valueBytesMax

export function consoleAnswer(dependencies: ConsoleDependencies): BrowseAnswer {
  const readRoutes = readingsOf(dependencies)
  const writeRoutes = changesOf(dependencies)
  return async (request, signal) => {
    const name = (request.url ?? '').slice('/browse/'.length)
    const isChange = Object.hasOwn(writeRoutes, name)
    if (request.method !== 'POST' || !(isChange || Object.hasOwn(readRoutes, name)))
      throw new StoreError('ERR_NOT_FOUND', 'There is no such route.')
    const body = new Fields(await jsonOf(request))
    if (!isChange) return readRoutes[name as keyof Readings](body, signal)
    if (dependencies.mayEdit) return writeRoutes[name as keyof Changes](body, signal)
    throw new StoreError('ERR_FORBIDDEN', 'This console only reads. Start it with --edit to write.')
  }
}

function readingsOf(dependencies: ConsoleDependencies): Routes<Readings> {
  const { access, cluster, model, mayEdit } = dependencies
  return {
    overview: async (_, signal) => {
      const found = await listsOf(dependencies, signal)
      // Reading the teams fails if the servers that store one of them are unreachable. The overview
      // then still shows the lists that it has found.
      const teams = await teamsAmong(dependencies, found.internalLists, signal).catch(
        () => undefined
      )
      // `gap` is the text that tells the operator why the overview may be incomplete.
      const gap = found.gap ?? (teams ? undefined : 'The teams cannot be read at present.')
      return { cluster, mayEdit, hasModel: model !== undefined, ...found, teams: teams ?? [], gap }
    },
    table: (body, signal) => tableOf(dependencies, body, signal),
    entry: body => openEntry(dependencies, body.bytes('key')),
    find: async (body, signal) => {
      const id = body.text('id')
      const showsInternal = body.flag('showsInternal')
      const found = await find(dependencies, { id, showsInternal }, signal)
      return { ...found, teams: await teamsOfUser(dependencies, found.account?.id ?? id, signal) }
    },
    team: async (body, signal) => ({
      members: await membersOf(dependencies, body.text('id'), signal)
    }),
    actions: async () => {
      const operator = await operatorOf(access)
      return { stuck: await operator.stuck(), isPaused: await operator.isPaused() }
    }
  }
}

/** These routes take no abort signal, so a write goes on if the operator closes the page. */
function changesOf(dependencies: ConsoleDependencies): Routes<Changes> {
  const applyAndReport = async <Result>(
    change: Change,
    write: () => Promise<Result>
  ): Promise<Result> => {
    const result = await writingAs({ via: 'console' }, write)
    dependencies.onChange(change)
    return result
  }
  const changeAt = (event: Change['event'], key: Uint8Array): Change => {
    const { list, id } = named(key)
    return { event, list, id }
  }
  const actionRoute = (event: 'retry' | 'abandon') => async (body: Fields) => {
    const id = body.text('id')
    const user = body.text('user')
    await applyAndReport({ event, user, id }, async () =>
      (await operatorOf(dependencies.access))[event](id, user)
    )
    return { remark: undefined }
  }
  return {
    add: body => {
      const list = body.text('list')
      const id = body.text('id')
      const value = body.json('value')
      return applyAndReport({ event: 'add', list, id }, () =>
        addEntry(dependencies, { list, id, value })
      )
    },
    edit: body => {
      const key = body.bytes('key')
      const values = { before: body.json('before'), after: body.json('after') }
      return applyAndReport(changeAt('edit', key), () => editEntry(dependencies, key, values))
    },
    delete: body => {
      const key = body.bytes('key')
      return applyAndReport(changeAt('delete', key), () =>
        deleteEntry(dependencies, key, body.bytes('context'))
      )
    },
    retry: actionRoute('retry'),
    abandon: actionRoute('abandon')
  }
}

async function jsonOf(request: IncomingMessage): Promise<unknown> {
  const parts: Uint8Array[] = []
  let bytes = 0
  // A body that is too long is still read to its end, and the excess is dropped. Leaving the loop
  // early would destroy the request, and the page might not get the error.
  for await (const part of request as AsyncIterable<Uint8Array>) {
    bytes += part.length
    if (bytes <= bodyBytesMax) parts.push(part)
  }
  if (bytes > bodyBytesMax)
    throw new StoreError('ERR_VALUE_TOO_LARGE', `An entry may have ${valueBytesMax} bytes.`)
  try {
    return JSON.parse(Buffer.concat(parts).toString())
  } catch {
    throw new StoreError('ERR_USAGE', 'The question is no JSON.')
  }
}
