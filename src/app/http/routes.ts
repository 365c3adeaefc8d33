/**
 * The table of routes. `docs/openapi.json` describes the same routes, and a test compares the two.
 */
import type { Call } from './call.ts'
import {
  deleteEntry,
  followEntries,
  getEntries,
  getEntry,
  patchConflicts,
  patchEntry,
  putEntry
} from './collections.ts'
import { HttpError } from './failures.ts'
import { deleteKey, followList, getKey, getList, putKey } from './keys.ts'
import type { Reply } from './replies.ts'
import type { Parameter } from './target.ts'

export interface Operation {
  readonly kind: 'read' | 'write' | 'stream'
  readonly parameters: readonly Parameter[]
  readonly answer: (call: Call) => Reply | Promise<Reply>
}

/** The operations of one path, by method. */
export type Operations = Readonly<Record<string, Operation>>

const reading = ['r', 'timeoutMs', 'sloppy'] as const
const ranging = [...reading, 'from', 'to', 'limit', 'reverse'] as const
const writing = ['w', 'timeoutMs', 'sloppy', 'requestId'] as const

const keyOperations: Operations = {
  GET: { kind: 'read', parameters: reading, answer: getKey },
  PUT: { kind: 'write', parameters: [...writing, 'expiresAt'], answer: putKey },
  DELETE: { kind: 'write', parameters: [...writing, 'force'], answer: deleteKey }
}

export const routes: Readonly<Record<string, Operations>> = {
  '/keys/{key}': keyOperations,
  '/lists/{list}/items/{item}': keyOperations,
  '/lists/{list}/items': { GET: { kind: 'read', parameters: ranging, answer: getList } },
  '/lists/{list}/changes': { GET: { kind: 'stream', parameters: ['cursor'], answer: followList } },
  '/collections/{collection}/entries/{id}': {
    GET: { kind: 'read', parameters: ['group', ...reading], answer: getEntry },
    PUT: { kind: 'write', parameters: ['group', ...writing, 'expiresAt'], answer: putEntry },
    PATCH: { kind: 'write', parameters: ['group', ...writing, 'expiresAt'], answer: patchEntry },
    DELETE: { kind: 'write', parameters: ['group', ...writing], answer: deleteEntry }
  },
  '/collections/{collection}/conflicts/{id}': {
    PATCH: { kind: 'write', parameters: ['group', ...writing], answer: patchConflicts }
  },
  '/collections/{collection}/entries': {
    GET: { kind: 'read', parameters: ['group', ...ranging], answer: getEntries }
  },
  '/collections/{collection}/changes': {
    GET: { kind: 'stream', parameters: ['group', 'cursor'], answer: followEntries }
  }
}

/**
 * A regular expression for each route, with a named capture for each `{name}`. A `{name}` at the
 * end of a route matches the whole rest of the path, slashes included.
 */
const patterns = Object.entries(routes).map(([path, operations]) => ({
  pattern: new RegExp(
    `^${path.replace(/\{(\w+)\}$/, '(?<$1>.+)').replaceAll(/\{(\w+)\}/g, '(?<$1>[^/]+)')}$`
  ),
  operations
}))

export interface Route {
  readonly operations: Operations
  /** The names in the path, still encoded. */
  readonly segments: Readonly<Record<string, string>>
}

/**
 * Finds the route of a path, or throws a 404 with the code `ERR_USAGE`. A key that has no value is
 * a 404 too, so a client needs the code to tell that its URL is wrong.
 */
export function routeOf(path: string, mountedAt: string): Route {
  const below = path.startsWith(`${mountedAt}/`) ? path.slice(mountedAt.length) : ''
  for (const { pattern, operations } of patterns) {
    const segments = pattern.exec(below)?.groups
    if (segments !== undefined) return { operations, segments }
  }
  const all = Object.keys(routes).map(route => mountedAt + route)
  throw new HttpError(
    404,
    'ERR_USAGE',
    'There is no such route. In the name of a list, write a slash as %2F. The routes: ' +
      `${all.join(', ')}.`
  )
}
