# frozen_string_literal: true

# Sets a key through redis-rb to each line of standard input, and prints the port that took the write, or the error.
require 'redis'

password, *ports = ARGV
sentinels = ports.map { |port| { host: '127.0.0.1', port: port.to_i, password: password } }
redis = Redis.new(url: 'redis://dev', sentinels: sentinels, password: password, timeout: 20)
$stdout.sync = true
$stdin.each_line(chomp: true) do |value|
  redis.set('ruby', value)
  puts redis.connection[:port]
rescue Redis::BaseError => e
  puts e.inspect
end
