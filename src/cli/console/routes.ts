/** Handles the requests of the console's page (`questions.ts`). */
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

/** A change that the command has made, for its output. It has no value of a user. */
export interface Change {
  readonly event: keyof Changes
  readonly list?: string | undefined
  readonly user?: string
  readonly id: string
}

export interface ConsoleDeps extends Store {
  readonly mayEdit: boolean
  readonly onChange: (change: Change) => void
}

type Routes<Table extends Record<keyof Table, [unknown, unknown]>> = {
  readonly [Name in keyof Table]: (question: Fields, signal: AbortSignal) => Promise<Table[Name][1]>
}

/** An edit has the value before and after, and JSON may write a character as six. */
const questionBytesMax = 12 * valueBytesMax

export function consoleAnswer(deps: ConsoleDeps): BrowseAnswer {
  const readings = readingsOf(deps)
  const changes = changesOf(deps)
  return async (request, signal) => {
    const name = (request.url ?? '').slice('/browse/'.length)
    const isChange = Object.hasOwn(changes, name)
    if (request.method !== 'POST' || !(isChange || Object.hasOwn(readings, name)))
      throw new StoreError('ERR_NOT_FOUND', 'There is no such route.')
    const question = new Fields(await jsonOf(request))
    if (!isChange) return readings[name as keyof Readings](question, signal)
    if (deps.mayEdit) return changes[name as keyof Changes](question, signal)
    throw new StoreError('ERR_FORBIDDEN', 'This console only reads. Start it with --edit to write.')
  }
}

function readingsOf(deps: ConsoleDeps): Routes<Readings> {
  const { access, cluster, model, mayEdit } = deps
  return {
    overview: async (_, signal) => {
      const found = await listsOf(deps, signal)
      // The lists that can be read are shown also while the owners of one team are away.
      const teams = await teamsAmong(deps, found.internalLists, signal).catch(() => undefined)
      const gap = found.gap ?? (teams ? undefined : 'The teams cannot be read at present.')
      return { cluster, mayEdit, hasModel: model !== undefined, ...found, teams: teams ?? [], gap }
    },
    table: (question, signal) => tableOf(deps, question, signal),
    entry: question => openEntry(deps, question.bytes('key')),
    find: async (question, signal) => {
      const id = question.text('id')
      const showsInternal = question.flag('showsInternal')
      const found = await find(deps, { id, showsInternal }, signal)
      return { ...found, teams: await teamsOfUser(deps, found.account?.id ?? id, signal) }
    },
    team: async (question, signal) => ({
      members: await membersOf(deps, question.text('id'), signal)
    }),
    actions: async () => {
      const operator = await operatorOf(access)
      return { stuck: await operator.stuck(), isPaused: await operator.isPaused() }
    }
  }
}

/** A change goes on when its page is closed, so it takes no signal. */
function changesOf(deps: ConsoleDeps): Routes<Changes> {
  const told = async <Result>(change: Change, write: () => Promise<Result>): Promise<Result> => {
    const result = await writingAs({ via: 'console' }, write)
    deps.onChange(change)
    return result
  }
  const at = (event: Change['event'], key: Uint8Array): Change => {
    const { list, id } = named(key)
    return { event, list, id }
  }
  const order = (event: 'retry' | 'abandon') => async (question: Fields) => {
    const id = question.text('id')
    const user = question.text('user')
    await told({ event, user, id }, async () => (await operatorOf(deps.access))[event](id, user))
    return { remark: undefined }
  }
  return {
    add: question => {
      const list = question.text('list')
      const id = question.text('id')
      const value = question.json('value')
      return told({ event: 'add', list, id }, () => addEntry(deps, { list, id, value }))
    },
    edit: question => {
      const key = question.bytes('key')
      const values = { before: question.json('before'), after: question.json('after') }
      return told(at('edit', key), () => editEntry(deps, key, values))
    },
    delete: question => {
      const key = question.bytes('key')
      return told(at('delete', key), () => deleteEntry(deps, key, question.bytes('context')))
    },
    retry: order('retry'),
    abandon: order('abandon')
  }
}

async function jsonOf(request: IncomingMessage): Promise<unknown> {
  const parts: Uint8Array[] = []
  let bytes = 0
  // The rest of a body that is too long is dropped, so that the page gets the answer.
  for await (const part of request as AsyncIterable<Uint8Array>)
    if ((bytes += part.length) <= questionBytesMax) parts.push(part)
  if (bytes > questionBytesMax)
    throw new StoreError('ERR_VALUE_TOO_LARGE', `An entry may have ${valueBytesMax} bytes.`)
  try {
    return JSON.parse(Buffer.concat(parts).toString())
  } catch {
    throw new StoreError('ERR_USAGE', 'The question is no JSON.')
  }
}
