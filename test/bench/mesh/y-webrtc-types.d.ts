/** The benchmark installs y-webrtc when it runs, so the type checker does not find it. */
declare module 'y-webrtc' {
  export class WebrtcProvider {
    readonly room: { readonly webrtcConns: Map<string, { readonly connected: boolean }> } | null
    constructor(room: string, doc: object, options: object)
  }
}
