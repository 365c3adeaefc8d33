/** Generates a cluster's shared secret, in browsers and under Node.js. */
import { systemRandom } from '../adapters/system/system-random.ts'
import { newSecret } from '../store/engine/input/secret.ts'

/**
 * A new secret for a cluster: 125 random bits as 29 characters that can be read out. Give the same
 * one to all its peers, as the option `secret`.
 *
 * @example await writeFile('shop.secret', createSecret())
 */
export function createSecret(): string {
  return newSecret(systemRandom())
}
