# sidekiq_load.rb JOBS: adds so many empty jobs, one by one, and works them off. It reads REDIS_URL by itself.
require "sidekiq"
require "sidekiq/cli"

Redis.silence_deprecations = true
COUNT = Integer(ARGV.pop)
DONE = Queue.new

class Empty
  include Sidekiq::Worker

  def perform(number) = DONE << number
end

Thread.new do
  COUNT.times { DONE.pop }
  exit!(0)
end

Sidekiq.configure_server do |config|
  config.on(:startup) { Thread.new { COUNT.times { |number| Empty.perform_async(number) } } }
end
Sidekiq.logger.level = :error
cli = Sidekiq::CLI.instance
cli.parse(["--require", File.expand_path(__FILE__)])
$LOADED_FEATURES << File.expand_path(__FILE__)
cli.run
