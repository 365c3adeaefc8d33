/**
 * The HTTP client of an *album*, which holds a group's files at a relay, beside its mailbox. The
 * relay is not trusted, so each answer is checked.
 *
 * A member's device uses it to upload a file in parts, to download one, and to declare a
 * *statement*. That is a signed list of the files that the group uses, and that the relay must
 * therefore keep. Each request that writes is signed with the group's `keys`. A file's name ends
 * with its size, which `bytesOfName` reads.
 */
import { boundedFetch, type Answer, type BoundedRequest } from './bounded-fetch.ts'
import { systemClock } from '../system/system-clock.ts'
import { fieldsOf } from '../../dynamo/core/text/json-fields.ts'
import { StoreError, type ErrorCode } from '../../dynamo/core/errors.ts'
import { printableMessage } from '../../dynamo/core/relay-message.ts'
import type { Album } from '../../relay-formats/album-port.ts'
import {
  bytesOfName,
  decodeStatement,
  encodeStatement,
  filesHeader,
  isFileName,
  partAction,
  signedBody,
  statementBytesMax,
  verifiedPayload,
  type UploadState
} from '../../relay-formats/album.ts'
import type { RequestKeys } from '../../relay-formats/signed-request.ts'

const shortAnswerBytesMax = 2048
/** The size limit of an answer with all names of an album, or with a signed statement. */
const listBytesMax = 2 * statementBytesMax
/**
 * The longest silence during a download. It is short, because the next request resumes where this
 * one has stopped, so giving up a connection too soon loses little.
 */
const downloadPauseMsMax = 8000

type Request = Omit<BoundedRequest, 'url' | 'answerBytesMax'> & {
  readonly path: string
  readonly answerBytesMax?: number
}

export function httpAlbum(relayUrl: string, keys: RequestKeys): Album {
  const relay = relayUrl.replace(/\/+$/, '')
  const url = `${relay}/mailboxes/${keys.id}/files`
  const failure = (code: ErrorCode, problem: string, options = {}): StoreError =>
    new StoreError(code, `The relay ${relay} ${problem}`, options)
  const malformed = (): StoreError =>
    failure('ERR_NETWORK', 'has sent an answer that breaks the protocol. Tell its operator.')

  function refusalIn(answer: Answer): StoreError {
    const { reason, message } = jsonOf(answer)
    if (reason === 'off')
      return failure('ERR_FORBIDDEN', 'keeps no files. Its operator can start it with --files.')
    if (reason === 'missing')
      return new StoreError(
        'ERR_NOT_FOUND',
        'The relay does not have this file. It appears once a member who has it opens the group.'
      )
    if (typeof message !== 'string')
      return failure('ERR_NETWORK', `is behind a proxy that answers with status ${answer.status}.`)
    const codes: Readonly<Record<number, ErrorCode>> = {
      413: 'ERR_VALUE_TOO_LARGE',
      507: 'ERR_QUOTA'
    }
    const problem = `refuses: ${printableMessage(message, keys.id)}`
    return failure(codes[answer.status] ?? 'ERR_NETWORK', problem, { details: { reason } })
  }

  async function ask({ path, ...request }: Request): Promise<Answer> {
    const bounded = { answerBytesMax: shortAnswerBytesMax, ...request, url: url + path }
    const answer = await boundedFetch(bounded, systemClock()).catch((cause: unknown) => {
      if (request.signal?.aborted === true)
        throw new StoreError('ERR_ABORTED', 'The request for the file was aborted.')
      throw failure('ERR_NETWORK', 'cannot be reached. Check the connection.', { cause })
    })
    if (answer === 'stalled') throw failure('ERR_NETWORK', 'has stopped answering.')
    if (!isSuccess(answer)) throw refusalIn(answer)
    return answer
  }

  function namesIn(list: unknown): readonly string[] {
    if (Array.isArray(list) && list.every(name => typeof name === 'string' && isFileName(name)))
      return list as string[]
    throw malformed()
  }

  function uploadStateIn(answer: Answer, name: string): UploadState {
    const { isStored, offset } = jsonOf(answer)
    if (typeof isStored !== 'boolean' || typeof offset !== 'number') throw malformed()
    if (!Number.isInteger(offset) || offset < 0 || offset > bytesOfName(name)) throw malformed()
    return { isStored, offset }
  }

  return {
    state: async signal => {
      const fields = jsonOf(await ask({ path: '', signal }))
      const { version, digest, isDue, fileBytesMax, graceDays } = fields
      if (typeof version !== 'string' || typeof digest !== 'string') throw malformed()
      return {
        version,
        digest,
        isDue: isDue === true,
        fileBytesMax: Number(fileBytesMax),
        graceDays: Number(graceDays)
      }
    },
    names: async signal =>
      namesIn(jsonOf(await ask({ path: '?names', answerBytesMax: listBytesMax, signal }))['names']),
    lastStatement: async signal => {
      const { body } = await ask({ path: '?statement', answerBytesMax: listBytesMax, signal })
      const payload = body && verifiedPayload(keys.id, 'statement', body)
      return payload && decodeStatement(payload)
    },
    declare: async (statement, signal) => {
      const body = signedBody(keys, 'statement', encodeStatement(statement))
      try {
        const fields = jsonOf(await ask({ path: '', body, answerBytesMax: listBytesMax, signal }))
        const missing = namesIn(fields['missing'])
        return fields['isUnfinished'] === true ? { missing, isUnfinished: true } : { missing }
      } catch (error) {
        if ((error as StoreError).details['reason'] === 'version') return 'conflict'
        throw error
      }
    },
    uploadState: async (name, signal) =>
      uploadStateIn(await ask({ path: `/${name}?upload`, signal }), name),
    putPart: async (name, offset, part, signal) => {
      const body = signedBody(keys, partAction(name, offset), part)
      return uploadStateIn(await ask({ path: `/${name}?offset=${offset}`, body, signal }), name)
    },
    read: async (name, offset, onBytes, signal) => {
      const bytes = bytesOfName(name) - offset
      let deliveredBytes = 0
      const { body } = await ask({
        path: `/${name}?from=${offset}`,
        answerBytesMax: Math.max(bytes, shortAnswerBytesMax),
        pauseMsMax: downloadPauseMsMax,
        progressed: answerSoFar => {
          const fresh = answerSoFar.body?.slice(deliveredBytes, bytes)
          if (!isSuccess(answerSoFar) || fresh === undefined || fresh.length === 0) return
          deliveredBytes += fresh.length
          onBytes(fresh)
        },
        signal
      })
      if (body?.length !== bytes) throw malformed()
    }
  }
}

/** A success needs our header too, because a captive portal also answers 200. */
const isSuccess = ({ status, headers }: Answer): boolean => status < 300 && headers.has(filesHeader)

const jsonOf = ({ body }: Answer): ReturnType<typeof fieldsOf> =>
  fieldsOf(new TextDecoder().decode(body))

export const keepsNoFiles = (error: unknown): boolean =>
  error instanceof StoreError && error.code === 'ERR_FORBIDDEN'
