// The dashboard and the clients, which every node serves. SwiftPM's `embedInCode` would turn them into Swift
// array literals, which take half a minute to compile.
#include "../CAssets/CAssets.h"

#pragma clang diagnostic ignored "-Wc23-extensions"

static const uint8_t api_js[] = {
#embed "../../Node/Dashboard/api.js"
};
static const uint8_t dom_js[] = {
#embed "../../Node/Dashboard/dom.js"
};
static const uint8_t format_js[] = {
#embed "../../Node/Dashboard/format.js"
};
static const uint8_t icon_svg[] = {
#embed "../../Node/Dashboard/icon.svg"
};
static const uint8_t index_html[] = {
#embed "../../Node/Dashboard/index.html"
};
static const uint8_t live_js[] = {
#embed "../../Node/Dashboard/live.js"
};
static const uint8_t main_js[] = {
#embed "../../Node/Dashboard/main.js"
};
static const uint8_t page_css[] = {
#embed "../../Node/Dashboard/page.css"
};
static const uint8_t parts_js[] = {
#embed "../../Node/Dashboard/parts.js"
};
static const uint8_t plot_js[] = {
#embed "../../Node/Dashboard/plot.js"
};
static const uint8_t redis_js[] = {
#embed "../../Node/Dashboard/redis.js"
};
static const uint8_t value_js[] = {
#embed "../../Node/Dashboard/value.js"
};
static const uint8_t views_alerts_js[] = {
#embed "../../Node/Dashboard/views/alerts.js"
};
static const uint8_t views_application_js[] = {
#embed "../../Node/Dashboard/views/application.js"
};
static const uint8_t views_breakers_js[] = {
#embed "../../Node/Dashboard/views/breakers.js"
};
static const uint8_t views_cache_js[] = {
#embed "../../Node/Dashboard/views/cache.js"
};
static const uint8_t views_changes_js[] = {
#embed "../../Node/Dashboard/views/changes.js"
};
static const uint8_t views_cluster_js[] = {
#embed "../../Node/Dashboard/views/cluster.js"
};
static const uint8_t views_job_js[] = {
#embed "../../Node/Dashboard/views/job.js"
};
static const uint8_t views_jobs_js[] = {
#embed "../../Node/Dashboard/views/jobs.js"
};
static const uint8_t views_queues_js[] = {
#embed "../../Node/Dashboard/views/queues.js"
};
static const uint8_t views_sweeps_js[] = {
#embed "../../Node/Dashboard/views/sweeps.js"
};
static const uint8_t views_databases_js[] = {
#embed "../../Node/Dashboard/views/databases.js"
};
static const uint8_t views_workers_js[] = {
#embed "../../Node/Dashboard/views/workers.js"
};
static const uint8_t views_schedules_js[] = {
#embed "../../Node/Dashboard/views/schedules.js"
};
static const uint8_t views_overview_js[] = {
#embed "../../Node/Dashboard/views/overview.js"
};
static const uint8_t views_errors_js[] = {
#embed "../../Node/Dashboard/views/errors.js"
};
static const uint8_t views_queue_js[] = {
#embed "../../Node/Dashboard/views/queue.js"
};
static const uint8_t jobs_css[] = {
#embed "../../Node/Dashboard/jobs.css"
};
static const uint8_t trouble_js[] = {
#embed "../../Node/Dashboard/trouble.js"
};
static const uint8_t views_attempts_js[] = {
#embed "../../Node/Dashboard/views/attempts.js"
};
static const uint8_t views_finder_js[] = {
#embed "../../Node/Dashboard/views/finder.js"
};
static const uint8_t views_steps_js[] = {
#embed "../../Node/Dashboard/views/steps.js"
};
static const uint8_t views_timeline_js[] = {
#embed "../../Node/Dashboard/views/timeline.js"
};
static const uint8_t source_js[] = {
#embed "../../Node/Dashboard/source.js"
};
static const uint8_t views_edit_js[] = {
#embed "../../Node/Dashboard/views/edit.js"
};
static const uint8_t views_enqueue_js[] = {
#embed "../../Node/Dashboard/views/enqueue.js"
};
static const uint8_t views_outbox_js[] = {
#embed "../../Node/Dashboard/views/outbox.js"
};
static const uint8_t views_waits_js[] = {
#embed "../../Node/Dashboard/views/waits.js"
};
static const uint8_t views_keys_js[] = {
#embed "../../Node/Dashboard/views/keys.js"
};
static const uint8_t timeline_css[] = {
#embed "../../Node/Dashboard/timeline.css"
};
static const uint8_t views_log_js[] = {
#embed "../../Node/Dashboard/views/log.js"
};
static const uint8_t views_period_js[] = {
#embed "../../Node/Dashboard/views/period.js"
};
static const uint8_t log_css[] = {
#embed "../../Node/Dashboard/log.css"
};
static const uint8_t tribe_ts[] = {
#embed "../../../clients/typescript/dist/tribe.ts"
};
static const uint8_t tribe_browser_js[] = {
#embed "../../../clients/typescript/dist/tribe-browser.js"
};
static const uint8_t tribe_client_tgz[] = {
#embed "../../../clients/typescript/dist/tribe-client.tgz"
};
static const uint8_t tribe_sdk_whl[] = {
#embed "../../../clients/python/dist/tribe_sdk-0.13.0-py3-none-any.whl"
};

#define ASSET(name, bytes) {name, bytes, sizeof bytes}

static const tribe_asset assets[] = {
    ASSET("page/api.js", api_js),
    ASSET("page/dom.js", dom_js),
    ASSET("page/format.js", format_js),
    ASSET("page/icon.svg", icon_svg),
    ASSET("page/index.html", index_html),
    ASSET("page/live.js", live_js),
    ASSET("page/main.js", main_js),
    ASSET("page/page.css", page_css),
    ASSET("page/parts.js", parts_js),
    ASSET("page/plot.js", plot_js),
    ASSET("page/redis.js", redis_js),
    ASSET("page/value.js", value_js),
    ASSET("page/views/alerts.js", views_alerts_js),
    ASSET("page/views/application.js", views_application_js),
    ASSET("page/views/breakers.js", views_breakers_js),
    ASSET("page/views/cache.js", views_cache_js),
    ASSET("page/views/changes.js", views_changes_js),
    ASSET("page/views/cluster.js", views_cluster_js),
    ASSET("page/views/job.js", views_job_js),
    ASSET("page/views/jobs.js", views_jobs_js),
    ASSET("page/views/queues.js", views_queues_js),
    ASSET("page/views/sweeps.js", views_sweeps_js),
    ASSET("page/views/databases.js", views_databases_js),
    ASSET("page/views/workers.js", views_workers_js),
    ASSET("page/views/schedules.js", views_schedules_js),
    ASSET("page/views/overview.js", views_overview_js),
    ASSET("page/views/errors.js", views_errors_js),
    ASSET("page/views/queue.js", views_queue_js),
    ASSET("page/jobs.css", jobs_css),
    ASSET("page/trouble.js", trouble_js),
    ASSET("page/views/attempts.js", views_attempts_js),
    ASSET("page/views/finder.js", views_finder_js),
    ASSET("page/views/steps.js", views_steps_js),
    ASSET("page/views/timeline.js", views_timeline_js),
    ASSET("page/source.js", source_js),
    ASSET("page/views/edit.js", views_edit_js),
    ASSET("page/views/enqueue.js", views_enqueue_js),
    ASSET("page/views/outbox.js", views_outbox_js),
    ASSET("page/views/waits.js", views_waits_js),
    ASSET("page/views/keys.js", views_keys_js),
    ASSET("page/timeline.css", timeline_css),
    ASSET("page/views/log.js", views_log_js),
    ASSET("page/views/period.js", views_period_js),
    ASSET("page/log.css", log_css),
    ASSET("tribe.ts", tribe_ts),
    ASSET("tribe-browser.js", tribe_browser_js),
    ASSET("tribe-client.tgz", tribe_client_tgz),
    ASSET("tribe_sdk-0.13.0-py3-none-any.whl", tribe_sdk_whl),
};

const tribe_asset *tribe_asset_at(size_t index) {
    return index < sizeof assets / sizeof assets[0] ? &assets[index] : NULL;
}
