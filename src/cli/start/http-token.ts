/**
 * Reads and checks the bearer tokens of `--http-token-file`, with which HTTP clients authenticate.
 * The file has the format of a file of secrets: one token a line, and it may have comments.
 */
import { createHash, timingSafeEqual } from 'node:crypto'
import { StoreError } from '../../dynamo/core/errors.ts'
import { meantSecret } from '../../store/engine/input/secret.ts'
import { secretsIn } from '../access/secret-lines.ts'
import { readPrivateFile } from '../access/secrets.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'

/**
 * A token must be printable ASCII without spaces, because HTTP clients do not agree on how to send
 * other characters in a header.
 */
const SENDABLE = /^[!-~]+$/

/**
 * Reads the tokens from `file`. Throws `ERR_IO` if the file cannot be read, and `ERR_SECRET_WEAK`
 * if it has no token or an unfit one. No error quotes a token.
 */
export async function readTokens(
  terminal: Terminal,
  file: string,
  clusterSecrets: readonly string[]
): Promise<readonly string[]> {
  const tokens = secretsIn(await readPrivateFile(terminal, file, 'http-token'), file).map(
    meantSecret
  )
  const refuse = (why: string): StoreError =>
    new StoreError('ERR_SECRET_WEAK', `${file} ${why}. "dynamesh secret" makes a token.`)
  if (tokens.length === 0) throw refuse('is empty')
  if (!tokens.every(token => SENDABLE.test(token)))
    throw refuse('has a token with a space in it, or with a character that is not ASCII')
  if (clusterSecrets.some(secret => tokens.includes(meantSecret(secret))))
    throw refuse("has the cluster's secret, which would be sent with every request")
  return tokens
}

/**
 * Returns a check of the header `Authorization`. It compares hashes in constant time, so the
 * duration of a check reveals neither a token's characters nor its length.
 */
export function tokenCheck(tokens: readonly string[]): (header: string | null) => boolean {
  const hashOf = (text: string): Buffer => createHash('sha256').update(text).digest()
  const hashes = tokens.map(hashOf)
  return header => {
    const given = hashOf(/^Bearer +(\S+)$/i.exec(header ?? '')?.[1] ?? '')
    return hashes.some(hash => timingSafeEqual(hash, given))
  }
}
