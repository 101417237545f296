const { PrometheusExporter } = require('@opentelemetry/exporter-prometheus')
const { HttpInstrumentation } = require('@opentelemetry/instrumentation-http')
const { MeterProvider } = require('@opentelemetry/sdk-metrics')

const exporter = new PrometheusExporter({ preventServerStart: true })
// These metrics have no path label, so the program leaves out its probes itself.
const instrumentation = new HttpInstrumentation({
  ignoreIncomingRequestHook: ({ url }) => ['/health', '/up', '/metrics'].includes(url),
})
instrumentation.setMeterProvider(new MeterProvider({ readers: [exporter] }))

const http = require('node:http')
const port = Number(process.env.PORT)
http.createServer((request, response) => {
  const [, first, code] = request.url.split('/')
  if (first === 'metrics') return exporter.getMetricsRequestHandler(request, response)
  if (first === 'slow') return setTimeout(() => response.end(), 1200)
  if (first !== 'status') return response.end()
  // This request adds the metrics of a client.
  http.get(`http://127.0.0.1:${port}/health`, (other) => {
    other.resume().on('end', () => response.writeHead(Number(code)).end())
  })
}).listen(port, '127.0.0.1')
