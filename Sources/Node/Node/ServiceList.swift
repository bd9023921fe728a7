import BreakersAPI
import CacheAPI
import Host
import JobsAPI
import MetricsAPI
import RedisAPI
import Settings

/// The services of a node. A service may use those before it, and their settings appear in the manual in this order.
enum ServiceList {
    static let types: [any NodeService.Type] = [
        CacheService.self, RedisService.self, ScriptService.self, JobService.self, WorkerService.self,
        ChannelService.self, BreakerRegistry.self, Metrics.self, AlertService.self, BackupService.self,
        TokenService.self, SystemService.self,
    ]

    static let routes = types.flatMap { $0.routes }
    static let settings = SettingsTable(services: types.flatMap { $0.settings })
}

extension SettingsReader {
    /// Reads the settings of a node that runs all services.
    init(sources: SettingsSources) { self.init(table: ServiceList.settings, sources: sources) }
}
