/**
 * Begins the puts of this peer's callers. Small puts that begin together and have the same
 * partition, as the items of a list do, share a *page*: one request (`put-request.ts`) with one
 * deadline, one message to its coordinator, and one tally there. A put by itself is a page of one.
 *
 * A page is not atomic. Each of its puts has its own request id, dot and outcome.
 */
import { equalBytes, toMapKey } from '../../core/bytes/bytes.ts'
import { pageBytesMax, pagedValueBytesMax, pagePutsMax } from '../../core/limits.ts'
import { partitionOfKey } from '../partition/routing.ts'
import type { PutCall } from '../wire/messages.ts'
import { PutRequest, type PutRequestDependencies } from './put-request.ts'

/** A put, and the number of its call, under which the caller gets the outcome. */
export interface NumberedPut {
  readonly call: number
  readonly put: PutCall
}

/** A page has the shortest timeout of its puts, which may cost a put this share of its own. */
const timeoutShareMax = 1 / 16
const nobody = new Uint8Array(0)

interface Page {
  readonly request: PutRequest
  readonly first: PutCall
  readonly partition: number
  puts: number
  bytes: number
}

export function beginPuts(
  dependencies: PutRequestDependencies,
  puts: readonly NumberedPut[]
): void {
  const { routing, writeOrder } = dependencies
  const pages: Page[] = []
  const sendPages = (): void => {
    for (const { request } of pages.splice(0)) request.resume()
  }
  for (const { call, put } of puts) {
    const mapKey = toMapKey(put.key)
    // A put that follows another one of its key may have to wait for it, which a page must not.
    if (puts.length === 1 || !mayShare(put) || writeOrder.isOpen(mapKey)) {
      sendPages()
      const request = new PutRequest(dependencies, put)
      request.add(call, put, mapKey)
      request.resume()
      continue
    }
    const partition = partitionOfKey(routing.ring(), put.key)
    const bytes = put.key.length + (put.value?.length ?? 0)
    let page = pages.find(each => each.partition === partition && takes(each, put, bytes))
    if (page === undefined) {
      const request = new PutRequest(dependencies, put)
      pages.push((page = { request, first: put, partition, puts: 0, bytes: 0 }))
    }
    page.puts += 1
    page.bytes += bytes
    page.request.add(call, put, mapKey)
  }
  sendPages()
}

/** A put with an `order` has its own sequence number, by which its coordinator holds it back. */
function mayShare({ order, value }: PutCall): boolean {
  return order === undefined && (value?.length ?? 0) <= pagedValueBytesMax
}

function takes({ first, puts, bytes }: Page, put: PutCall, moreBytes: number): boolean {
  return (
    puts < pagePutsMax &&
    bytes + moreBytes <= pageBytesMax &&
    put.w === first.w &&
    put.sloppy === first.sloppy &&
    put.notHere === first.notHere &&
    put.isConditional === first.isConditional &&
    equalBytes(put.author ?? nobody, first.author ?? nobody) &&
    Math.abs(put.timeoutMs - first.timeoutMs) <= first.timeoutMs * timeoutShareMax
  )
}
