# shellcheck shell=bash
# Redmine writes to its own directory, so it runs in a copy.
cp -rL /usr/share/redmine/{Gemfile,Gemfile.lock,Rakefile,app,bin,db,extra,lib} .
mkdir -p config public instances/default/{config,tmp,log,files}
tar -C /usr/share/redmine/config --exclude database.yml -c . | tar -C config -x
sed -i "s|/usr/share/redmine|$PWD|" Gemfile
cp settings.yaml instances/default/config/database.yml
export RAILS_ENV=production REDMINE_LANG=en SECRET_KEY_BASE=secret VERBOSE=false
ruby bin/rake db:migrate
ruby bin/rake redmine:load_default_data
ruby bin/rails runner '
  project = Project.create!(name: "Shop", identifier: "shop")
  Issue.create!(project: project, tracker: Tracker.first, author: User.first, subject: "Order a keyboard")
'
