// Serves requests with promhttp, or with the argument "opentelemetry", with OpenTelemetry's exporter.
package main

import (
	"log"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"
	otelprometheus "go.opentelemetry.io/otel/exporters/prometheus"
	"go.opentelemetry.io/otel/sdk/metric"
)

func main() {
	routes := http.NewServeMux()
	routes.Handle("/metrics", promhttp.Handler())
	routes.HandleFunc("GET /health", func(http.ResponseWriter, *http.Request) {})
	routes.HandleFunc("GET /up", func(http.ResponseWriter, *http.Request) {})
	status := func(w http.ResponseWriter, r *http.Request) {
		code, _ := strconv.Atoi(r.PathValue("code"))
		w.WriteHeader(code)
	}
	slow := func(http.ResponseWriter, *http.Request) { time.Sleep(1200 * time.Millisecond) }

	var handler http.Handler = routes
	wrap := func(next http.HandlerFunc) http.Handler { return next }
	if os.Args[1] == "opentelemetry" {
		exporter, err := otelprometheus.New()
		if err != nil {
			log.Fatal(err)
		}
		provider := metric.NewMeterProvider(metric.WithReader(exporter))
		handler = otelhttp.NewHandler(routes, "shop", otelhttp.WithMeterProvider(provider))
	} else {
		counter := promauto.NewCounterVec(prometheus.CounterOpts{Name: "http_requests_total"}, []string{"code", "method"})
		durations := promauto.NewHistogramVec(prometheus.HistogramOpts{Name: "http_request_duration_seconds"}, []string{"method"})
		wrap = func(next http.HandlerFunc) http.Handler {
			return promhttp.InstrumentHandlerCounter(counter, promhttp.InstrumentHandlerDuration(durations, next))
		}
	}
	routes.Handle("GET /status/{code}", wrap(status))
	routes.Handle("GET /slow", wrap(slow))
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), handler))
}
