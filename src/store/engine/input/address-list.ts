/**
 * Splits a text, such as the value of an environment variable, into join addresses. The platform
 * validates each of them.
 */
import { addressBytesMax, joinAddressesMax } from '../../../dynamo/core/limits.ts'
import { contentLines } from '../../support/lines.ts'

/**
 * A separator counts only before the start of another address, because a URL's path may have a
 * space, and a long multiaddr may be wrapped.
 */
const BETWEEN = /[\s,;](?=\/(?:ip[46]|dns[46]?|dnsaddr)\/|(?:http|ws)s?:\/\/)/i

/**
 * The addresses in `text`: usually one. A text in which none is found comes back as it is, so that
 * an error can show it.
 */
export function addressList(text: string): readonly string[] {
  if (text.length > addressBytesMax * joinAddressesMax) return [text]
  const addresses = contentLines(text)
    .map(line => line.text)
    .join('\n')
    .split(BETWEEN)
    .map(part => canonical(part.replaceAll('\n', '')))
    .filter(address => address !== '')
  return addresses.length === 0 ? [text] : addresses
}

function canonical(part: string): string {
  // The lookbehind tries each run of separators and slashes once, which keeps the time linear.
  const address = part.replace(/(?<![\s,;/])[\s,;/]+$/, '')
  // A peer's WebSocket port also serves the list of its addresses over HTTP, at `/dynamesh.json`.
  // So `ws://host` and `http://host/dynamesh.json` both become `http://host`.
  return address.replace(/^ws(s?):\/\//i, 'http$1://').replace(/\/dynamesh\.json$/, '')
}
