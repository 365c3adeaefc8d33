/**
 * Where a connection comes from, according to the header `X-Forwarded-For`. Behind a proxy, every
 * connection has the proxy's address, and limits for each address need the client's. Each proxy
 * appends the address that it has seen, but a client can send any beginning of that header.
 */

export interface Forwarded {
  /** The address of the client, as the proxy has seen it. */
  readonly address: string
  /** True if the connection comes from a proxy that the operator trusts. */
  readonly isTrusted: boolean
  /**
   * The entry before `address` in the header, which nobody vouches for. If `address` is a further
   * proxy that is not trusted, this is the real client.
   */
  readonly claim?: string
}
