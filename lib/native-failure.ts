/** The platforms for which all native modules have prebuilt binaries. */
const platforms = /^(linux|darwin|win32)-(x64|arm64)$/

const container = 'run Changewell in a container that is based on Debian 12 or later, such as node:24-slim with libatomic1'

/**
 * Explains why a native module does not load on this system, and what to do.
 *
 * @param name the npm package
 * @param error the error of `require` or `import`
 */
export function explainNativeFailure (name: string, error: unknown): string {
  return `cannot load ${name}: ${causeAndFix(innermostMessage(error))}`
}

function causeAndFix (message: string): string {
  const platform = `${process.platform}-${process.arch}`
  if (!platforms.test(platform)) {
    return `the platform ${platform} is not supported. Use Linux, macOS or Windows, with a Node.js for x64 or arm64.`
  }
  const { header } = process.report.getReport() as { header: { glibcVersionRuntime?: string } }
  const glibc = header.glibcVersionRuntime
  if (process.platform === 'linux' && glibc === undefined) {
    return `it needs the C library glibc, but this system uses musl, as Alpine does. Use a system with glibc, or ${container}.`
  }
  // The dynamic linker reports only one missing library or symbol version.
  const [, library, version] = /version `(GLIBC|GLIBCXX|CXXABI)_([\d.]+)' not found/.exec(message) ?? []
  const upgrade = `Use Debian 12, Ubuntu 22.04, RHEL 10 or a later system, or ${container}.`
  if (library === 'GLIBC') return `glibc ${glibc} of this system is too old (GLIBC_${version} is missing). ${upgrade}`
  if (library !== undefined) return `libstdc++ of this system is too old (${library}_${version} is missing). ${upgrade}`
  if (/^libatomic\.so/.test(message)) {
    return 'the library libatomic is missing. Run: apt-get install libatomic1 (Debian, Ubuntu) or dnf install libatomic (Fedora, RHEL)'
  }
  return `its binary for ${platform} is missing or unusable (${message}). ` +
    'Install Changewell again on this machine, without the npm option --omit=optional.'
}

/** Loaders wrap the error of the operating system, and list all paths that they have tried in further lines. */
function innermostMessage (error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  return error.cause === undefined ? error.message.split('\n')[0]! : innermostMessage(error.cause)
}
